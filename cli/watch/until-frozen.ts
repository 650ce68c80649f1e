/** Waits until new freezes are in effect, which is what the exit code 0 promises (OPS-21). */
import { setTimeout as delay } from 'node:timers/promises';

import type { Freezes } from '../../client/freezes/freezes.ts';
import { fail } from '../../core/errors.ts';
import { print, type OutputFormat } from '../text/output.ts';

export interface FreezeWaitOptions {
  readonly output: OutputFormat;
  readonly wait?: boolean;
}

/** @throws `freeze.ended` */
export async function untilFrozen(
  freezes: Pick<Freezes, 'list'>,
  { ids, waitMs }: { readonly ids: readonly string[]; readonly waitMs: number },
  { output, wait = true }: FreezeWaitOptions,
): Promise<void> {
  if (!wait || !(waitMs > 0)) return;
  const say = (text: string): void => {
    if (output === 'text') print(output, null, () => text);
  };
  const seconds = Math.ceil(waitMs / 1000);
  say(`waiting  ${seconds} s for earlier permissions to expire; Ctrl-C keeps the freeze`);
  await delay(waitMs);
  const open = new Set((await freezes.list()).map(({ id }) => id));
  const id = ids.find((one) => !open.has(one));
  if (id !== undefined) throw fail('freeze.ended', { id });
  say('ok       the freeze is in effect');
}
