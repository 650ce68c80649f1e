/** Reads a process's own configuration file, in YAML or JSON. */
import type { z } from 'zod';

import { fail, messageOf } from '../../core/errors.ts';
import { readText, unreadableFile } from './text-file.ts';
import { checkYaml, problemText } from './yaml-file.ts';

/**
 * @throws `file.unreadable`; `config.invalid` with the position of the invalid field and its
 *   problem
 */
export async function readConfiguration<Config>(
  file: string,
  schema: z.ZodType<Config>,
): Promise<Config> {
  const text = await readText(file).catch((cause: unknown) => {
    const unreadable = unreadableFile(file, cause);
    throw unreadable ?? fail('config.invalid', { file, reason: messageOf(cause) }, { cause });
  });
  const checked = checkYaml(text, schema);
  if (checked.ok) return checked.value;
  throw fail('config.invalid', { file, reason: checked.problems.map(problemText).join('; ') });
}
