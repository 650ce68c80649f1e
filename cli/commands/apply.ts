/** `quorumshift apply`. The API reads the file's text, so that its errors can name their lines. */
import { exitCodes } from '../../core/error-registry.ts';
import { fail, messageOf } from '../../core/errors.ts';
import { readStandardInput, readText, unreadableFile } from '../../schemas/parsing/text-file.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { appliedText } from '../text/applied-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { untilFrozen } from '../watch/until-frozen.ts';

interface ApplyOptions extends ConnectionOptions {
  readonly dryRun?: boolean;
  readonly prune?: boolean;
  readonly allowEmpty?: boolean;
  readonly wait?: boolean;
  readonly output: OutputFormat;
}

export async function apply(path: string, options: ApplyOptions): Promise<void> {
  const { dryRun = false, prune = false, allowEmpty = false } = options;
  const file = path === '-' ? 'standard input' : path;
  const content = await (path === '-' ? readStandardInput() : readText(path)).catch(
    (cause: unknown) => {
      const unreadable = unreadableFile(file, cause);
      throw unreadable ?? fail('apply.invalid', { file, problems: messageOf(cause) }, { cause });
    },
  );
  const api = byApi(options);
  if (api === null) {
    const reason = 'apply needs the API: set QUORUMSHIFT_API and QUORUMSHIFT_API_TOKEN';
    throw fail('usage.invalid', { reason });
  }
  const applied = await api.apply(content, { file, dryRun, prune, allowEmpty });
  print(options.output, { t: 'apply', file, dryRun, ...applied }, () =>
    appliedText(applied, dryRun),
  );
  if (applied.freezing) await untilFrozen(api.freezes, applied.freezing, options);
  if (dryRun && applied.changes.length > 0) process.exitCode = exitCodes.differences;
  else if (applied.warnings.length > 0) process.exitCode = exitCodes.needsOperator;
}
