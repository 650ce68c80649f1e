/**
 * What `--finalize`, `--rollback` and `--skip` would do to an open migration. It is decided from
 * the machines' records, because a rollout moves on as soon as its control plane runs. Pure.
 */
import { isDeepStrictEqual } from 'node:util';

import { fail } from '../../core/errors.ts';
import { isInTransition } from '../../core/phases.ts';
import type { Job, MemberRecord } from '../../remote/contract.ts';
import { durationText } from '../text/output.ts';
import { usage } from './options.ts';

type Seen = Pick<MemberRecord, 'member' | 'state' | 'phase' | 'isRollingBack'>;
type Known = Pick<Job, 'rollout' | 'skipped' | 'soaked'>;

const namesOf = (records: readonly Seen[]): string =>
  records.map(({ member }) => member).join(', ');

const isSkippable = ({ state }: Seen): boolean => ['untouched', 'rolled-back'].includes(state);

/** @returns all skipped members @throws `usage.invalid` */
export function withSkipped(
  job: Known,
  records: readonly Seen[],
  names: readonly string[],
): string[] {
  for (const name of names) {
    const record = records.find(({ member }) => member === name);
    if (record === undefined)
      throw usage(`--skip names "${name}", which is none of ${namesOf(records)}`);
    if (!isSkippable(record))
      throw usage(`${name} cannot be skipped, because its migration is ${record.state}`);
  }
  return [...new Set([...(job.skipped ?? []), ...names])];
}

/** @throws `migrate.unfinished` if the rollout would still stop a server */
export function requireMigrated(job: Known, records: readonly Seen[]): void {
  const left = records.filter((record) => isLeft(job, record));
  if (left.length === 0) return;
  const servers = left.map((one) => `${one.member} ${conditionText(one)}`).join(', ');
  const names = left.map(({ member }) => `--skip ${member}`).join(' ');
  const skip = left.every(isSkippable) ? ` To finalize only the others, add ${names}.` : '';
  throw fail('migrate.unfinished', { reason: `${servers}.${skip}` });
}

function isLeft({ rollout, skipped = [], soaked = [] }: Known, record: Seen): boolean {
  const { member, state, phase, isRollingBack } = record;
  if (state === 'open') return isRollingBack || isInTransition(phase);
  if (!isSkippable(record) || skipped.includes(member)) return false;
  if (state === 'rolled-back') return true;
  const { source, target } = rollout.members.find((one) => one.member === member) ?? {};
  const isAtTarget = rollout.policy.compact !== true && isDeepStrictEqual(source, target);
  return !isAtTarget && !soaked.includes(member);
}

function conditionText({ state, isRollingBack }: Seen): string {
  if (state === 'open') return isRollingBack ? 'is rolling back' : 'is still being migrated';
  return state === 'untouched' ? 'has not been migrated' : 'was rolled back';
}

export function finalizeText(job: Known, records: readonly Seen[]): string {
  const open = records.filter(({ state }) => state === 'open');
  if (open.length === 0) return 'No server is left to finalize, so the migration only ends.';
  const early = open.filter(({ member }) => job.soaked?.includes(member) !== true);
  const soak = durationText(job.rollout.policy.soakSeconds * 1000);
  const skipped = records.filter(({ member }) => job.skipped?.includes(member));
  return [
    `Finalize ${oldFilesText(job)} of ${namesOf(open)}, and stops no server.`,
    early.length > 0 && `It skips what is left of the soak of ${soak} on ${namesOf(early)}.`,
    skipped.length > 0 && `It does not migrate ${namesOf(skipped)}.`,
  ]
    .filter(Boolean)
    .join(' ');
}

export function oldFilesText({ rollout }: Pick<Job, 'rollout'>): string {
  return rollout.policy.replica.deleteSource ? 'deletes the old files' : 'sets aside the old files';
}

export function rollbackText(records: readonly Seen[]): string {
  const open = records.filter(({ state }) => state === 'open');
  if (open.length === 0) return 'No server is left to roll back, so the migration only ends.';
  return `The rollback returns ${namesOf(open)} to the previous storage, one at a time. That restarts each server that was stopped for its migration.`;
}
