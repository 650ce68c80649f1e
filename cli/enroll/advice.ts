/** What the plan tells the operator besides its changes. Commands run as printed, in that shell. */
import { resolve } from 'node:path';

import type { DeclaredCluster, DeclaredMember } from '../../control/inventory/inventory-file.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { inPackage } from '../../install/unit-text.ts';
import { isSame, type EnrollOptions, type Run, type WantedCluster } from './plan.ts';

/** What the shell lacks for commands to find Temporal, the store and the key. */
function lackingVariables({ options, control }: Run): string[] {
  const needed = {
    TEMPORAL_ADDRESS: options.address,
    TEMPORAL_NAMESPACE: options.namespace,
    QUORUMSHIFT_CONTROL_CONFIG: resolve(options.controlConfig),
    QUORUMSHIFT_KEY_DIR: control.keyDir,
  };
  return Object.entries(needed).flatMap(([name, value]) =>
    value === undefined || process.env[name] === value ? [] : `${name}=${printedWord(value)}`,
  );
}

export function weeklyCommand(run: Run, { canTransfer }: WantedCluster): string {
  const { cluster } = run;
  return [
    ...lackingVariables(run),
    `quorumshift schedule create ${`weekly-${cluster}`.slice(0, 64)} --fleet ${cluster} --clusters ${cluster} --follow-inventory`,
    `--cron '0 3 * * sun' --policy ${printedWord(inPackage('examples/rollout/compaction.yaml'))}`,
    ...(canTransfer ? [] : ['--allow stop-leader']),
  ].join(' ');
}

export function insteadOfMigrate(run: Run): string {
  const lacking = lackingVariables(run);
  return [
    '"migrate" refuses machines that have an agent. These commands replace it:',
    ...(lacking.length > 0 ? [`export ${lacking.join(' ')}`] : []),
    ...['plan', 'start'].map(
      (name) => `quorumshift cluster ${name} ${run.cluster} --policy <file>`,
    ),
    ...['status', 'rollback', 'finalize'].map(
      (name) => `quorumshift cluster ${name} ${run.cluster}`,
    ),
  ].join('\n  ');
}

export function credentialsNote({ tokenFile, certFile, temporalEnv }: EnrollOptions): string[] {
  const named = [
    tokenFile && `the token in ${tokenFile}`,
    certFile && `the client certificate ${certFile} with its key`,
    temporalEnv && `the credentials for Temporal in ${temporalEnv}`,
  ].filter(Boolean);
  return named.length === 0 ? [] : [`The servers keep ${named.join(', and ')}.`];
}

export function leftNote(
  cluster: string,
  { member, host }: DeclaredMember,
  isMigrating: boolean,
): string {
  const left = `Warning: ${member} on ${host} has left the cluster ${cluster}.`;
  return isMigrating ? `${left} It stays in the inventory while a rollout runs.` : left;
}

export const oldDiskNote =
  'its old disk still has the agents’ token and other credentials, so wipe it or replace them';

export function departedAdvice(cluster: string, host: string): string {
  return `If it has left for good, run
  quorumshift enroll --remove --departed --cluster ${cluster} --ssh <that machine>
or, if the machine is gone,
  quorumshift key revoke ${host}`;
}

/**
 * Writes the warnings for schedules that do not follow the inventory.
 * @param cluster null if it is removed
 */
export function staleNotes(
  schedules: ReadonlyMap<string, ClusterRollout>,
  cluster: DeclaredCluster | null,
): string[] {
  const placesOf = ({ members }: ClusterRollout | DeclaredCluster): object =>
    Object.fromEntries(
      members.map(({ member, host, raftId, source }) => [member, [host, raftId, source.log]]),
    );
  return [...schedules]
    .filter(([, rollout]) => cluster === null || !isSame(placesOf(rollout), placesOf(cluster)))
    .map(
      ([name]) =>
        `Warning: the schedule ${name} still has ${cluster === null ? 'this cluster' : 'the previous members'}. Afterwards, run "quorumshift schedule update ${name} --follow-inventory"${cluster === null ? ', or delete it if it has no other cluster' : ''}.`,
    );
}
