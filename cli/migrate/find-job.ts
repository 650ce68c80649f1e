/** Connects to the machines, and finds their open migration or prepares a new one. */
import { isDeepStrictEqual } from 'node:util';

import { fail } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import type { Job } from '../../remote/contract.ts';
import type { Link } from '../../remote/link.ts';
import type { Machines } from '../../remote/machines.ts';
import { identity } from '../connection/identity.ts';
import { oneLine } from '../text/output.ts';
import { firstSecrets, renewSecrets } from './credentials.ts';
import { declaredCluster, type Draft } from './declared-cluster.ts';
import { configureAgain, discoveredCluster, findServers } from './discovered-cluster.ts';
import { destinationsOf, goalOf, readSecrets, usage, type MigrateOptions } from './options.ts';
import { hasRun } from './run-directory.ts';
import { despiteFullDisks, helpOpenJob, openDespiteFullDisk } from './space/stopped-servers.ts';

export async function findJob(
  machines: Machines,
  options: MigrateOptions,
  say: Log,
): Promise<Job | Draft> {
  const { program } = options;
  const secrets = await readSecrets(options);
  if (program === undefined) {
    const draft = await declaredCluster(options);
    await machines.openAll(destinationsOf(options, draft.addresses));
    const job = await commonJob(machines, options);
    if (job === null) return draft;
    const hosts = Object.keys(job.addresses);
    if (hosts.some((host) => !machines.links.has(host)))
      throw usage(
        `the inventory must have all machines of the open migration: ${hosts.join(', ')}`,
      );
    const { rolloutId, requestedBy } = job.rollout;
    const isSame = isDeepStrictEqual({ ...draft.rollout, rolloutId, requestedBy }, job.rollout);
    const isDecided = options.finalize === true || options.rollback === true;
    if (isSame || (isDecided && job.rollout.cluster === draft.rollout.cluster)) {
      // The operator may have repaired a hook.
      if (options.dryRun !== true)
        await machines.each((link, host) => link.call('configure', draft.files.get(host) ?? []));
      return job;
    }
    throw usage(
      `a migration of ${job.rollout.cluster} with another inventory or policy is open: continue with those, or add --finalize or --rollback`,
    );
  }
  const search = await openDespiteFullDisk({ machines, options, say, program });
  const { first } = search;
  if (first.job === null) {
    if (!allowsReverted(options)) requireStart(options);
    const chosen = await firstSecrets({ program, secrets, say });
    await first.call('keepSecrets', chosen);
    return despiteFullDisks(search, async () => {
      const servers = await findServers(machines, first, { ...options, program });
      const open = await commonJob(machines, options);
      if (open !== null) return continued(machines, open, { options, program, secrets, say });
      return discoveredCluster(machines, servers, { ...options, program, secrets: chosen });
    });
  }
  const { job } = first;
  requireOwn(first, options);
  if (options.ssh === undefined && job.rollout.members.length > 1)
    throw usage('a migration of the whole cluster is open: continue it with --ssh');
  // A stopped server cannot be asked who it is.
  const [own] = await first.call('records', job.rollout);
  machines.links.set(own?.member ?? '', first);
  await machines.openAll(destinationsOf(options, job.addresses));
  await commonJob(machines, options);
  await helpOpenJob({ machines, options, say }, job);
  return continued(machines, job, { options, program, secrets, say });
}

async function continued(
  machines: Machines,
  job: Job,
  { options, ...given }: Parameters<typeof renewSecrets>[2] & { readonly options: MigrateOptions },
): Promise<Job> {
  if (options.dryRun === true) return job;
  await machines.each(async (link, host) => {
    if (link.job !== null) return;
    const secrets = await firstSecrets(given);
    await configureAgain(link, job, { ...options, program: given.program, host, secrets });
  });
  await renewSecrets(machines, job, given);
  return job;
}

/**
 * Tells whether `reverted-machine` is allowed. That is refused with `--finalize`, because the
 * server's new soak would end at once.
 */
function allowsReverted({ allow = [], finalize }: MigrateOptions): boolean {
  const isAllowed = allow.includes('reverted-machine');
  if (isAllowed && finalize === true)
    throw usage(
      'a reverted machine repeats its soak, so give "--allow reverted-machine" without --finalize',
    );
  return isAllowed;
}

function requireStart({ finalize, rollback, skip, to, compact, program }: MigrateOptions): void {
  if (finalize === true || rollback === true)
    throw usage(
      'no migration is open, so there is nothing to finalize or roll back; if this machine was reverted to a snapshot, name another server with --ssh',
    );
  if (skip !== undefined) throw usage('no migration is open, so there is no server to skip');
  if (program !== undefined && to === undefined && compact !== true)
    throw usage('no migration is open: start one with --to wal, --to boltdb or --compact');
}

function requireOwn({ job, name }: Link, options: MigrateOptions): void {
  const reason = job && whyNotOwn(job, options);
  if (reason !== null) throw fail('migrate.refused', { machine: name, reason: oneLine(reason) });
}

/** Why this command may not continue the job; null if it may. */
export function whyNotOwn(
  { goal, operator, runId }: Pick<Job, 'goal' | 'operator' | 'runId'>,
  options: MigrateOptions,
): string | null {
  const open = `"migrate ${goal}" of ${operator} is open there`;
  if (!goal.startsWith(goalOf(options))) return `${open}; finalize it or roll it back first`;
  const isOwn = operator === identity() || options.takeOver === true || hasRun(options, runId);
  return isOwn ? null : `${open}; to continue in that operator's place, add --take-over`;
}

/** The job that all machines have, so that none of them can make one up; null if none has one. */
async function commonJob(machines: Machines, options: MigrateOptions): Promise<Job | null> {
  const mayBeReverted = allowsReverted(options);
  const links = [...machines.links.values()];
  const holders = links.filter(({ job }) => job !== null);
  const job = holders[0]?.job ?? null;
  if (job === null) requireStart(options);
  for (const link of holders) requireOwn(link, options);
  const other = links.find((link) => !isDeepStrictEqual(link.job?.rollout, job?.rollout));
  if (job === null || other === undefined) return job;
  // A command was killed while it wrote or removed the copies, unless a migration is open.
  const records = await Promise.all(
    holders.map((link) => link.call('records', (link.job ?? job).rollout)),
  );
  const open = records.flat().find(({ state }) => state === 'open');
  const areOwn =
    holders.every((link) => isDeepStrictEqual(link.job?.rollout, job.rollout)) &&
    isDeepStrictEqual([...machines.links.keys()].toSorted(), Object.keys(job.addresses).toSorted());
  if (open !== undefined && areOwn) {
    if (mayBeReverted) return job;
    throw fail('migrate.machine-reverted', { machine: other.name });
  }
  if (open === undefined) for (const link of holders) link.job = null;
  const reason =
    open === undefined
      ? 'no migration is open, but an interrupted command had left files, which are now removed'
      : `it has no part in the open migration of ${oneLine(open.member)}; finish that with the command that began it`;
  throw fail('migrate.refused', { machine: other.name, reason });
}
