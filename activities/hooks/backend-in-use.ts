/**
 * Confirms which backend a started program uses, by the file that it has locked (CUT-16). A program
 * whose setting does not match its files starts with an empty log, and passes its probe hook.
 *
 * The lock is tried and not looked up in /proc/locks, which omits the processes of other
 * containers. bbolt tries its own lock again every 50 ms, so that does not disturb a start.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { fail } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { directoryOf } from '../../storage/binding/fences/in-place.ts';
import { lockingProcess } from '../../storage/binding/fences/program-lock.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { AgentContext } from '../agent-context.ts';

export interface ExpectedBackend {
  readonly replica: ReplicaName;
  /** The instance that the program must run on. */
  readonly uris: InstanceUris;
}

/** A probe hook may pass before the program has opened its storage. */
const openingMs = 10_000;
const pollMs = 100;

/** @throws `probe.wrong-backend` if a program runs on another family's file in the directory */
export async function refuseOtherBackend(
  { files, families }: AgentContext,
  { replica, uris }: ExpectedBackend,
): Promise<void> {
  const expected = families.familyOf(uris);
  const directory = directoryOf(families, uris);
  if (directory === null) return;
  for (const family of families.families) {
    const file = family.programLock?.(family.expand(`${family.schemes[0]}://${directory}`));
    if (file === undefined || file === expected.programLock?.(uris)) continue;
    const holder = await lockingProcess(files, file);
    if (holder === null) continue;
    const names = { replica: replicaText(replica), family: expected.name, actual: family.name };
    throw fail('probe.wrong-backend', { ...names, holder, file });
  }
}

/**
 * Waits until the program has locked the instance, if programs lock those of its family.
 * @throws `probe.wrong-backend`, `probe.backend-unused`
 */
export async function requireBackend(
  context: AgentContext,
  expected: ExpectedBackend,
  signal: AbortSignal,
): Promise<void> {
  const family = context.families.familyOf(expected.uris);
  const file = family.programLock?.(expected.uris);
  for (let waitedMs = 0; ; waitedMs += pollMs) {
    await refuseOtherBackend(context, expected);
    if (file === undefined || (await lockingProcess(context.files, file)) !== null) return;
    if (waitedMs >= openingMs) {
      const replica = replicaText(expected.replica);
      throw fail('probe.backend-unused', { replica, family: family.name, file });
    }
    await delay(pollMs, undefined, { signal });
  }
}
