/** Tells a cluster whose servers were all replaced from another one of its name (ENROLL-4). */
import { machineKeys } from '../../control/signing/key-directory.ts';
import type { Survey } from '../../remote/enrollment.ts';
import { refused, storedCluster, type Control, type EnrollOptions, type Run } from './plan.ts';

export interface Fleet extends Pick<Run, 'cluster' | 'enrollment'> {
  readonly options?: Pick<EnrollOptions, 'replaces'>;
  readonly control: Pick<Control, 'keys' | 'inventory' | 'agentsOf'>;
}

/**
 * Another cluster of that name would leave the inventory, and lose its keys.
 * @param identity as these machines report it
 * @throws `enroll.refused`
 */
export async function requireSameCluster(
  run: Fleet,
  machines: readonly { readonly survey: Survey; readonly member: string }[],
  identity: string | null,
): Promise<void> {
  const { cluster, control } = run;
  const stored = storedCluster(run)?.members ?? [];
  const hosts = [...new Set(stored.map(({ host }) => host))];
  const known = run.enrollment?.identity ?? null;
  const hasAgents =
    known !== null || hosts.some((host) => machineKeys(control.keys, host).length > 0);
  const hasSurvivor = machines.some(({ survey, member }) =>
    hasAgents
      ? hosts.includes(survey.config?.host ?? '')
      : stored.some((one) => one.member === member),
  );
  const isComparable = known !== null && identity !== null;
  if (hasSurvivor && isComparable && known !== identity)
    throw refused(
      cluster,
      `one of its enrolled machines now serves a cluster whose identity is ${identity}, and not ${known}. If that machine was moved to another cluster, name a server of ${cluster} with --ssh. If ${cluster} was created anew, run "quorumshift enroll --remove --cluster ${cluster} --ssh <that machine>", and then enroll it again`,
    );
  if (stored.length === 0 || hasSurvivor) return;

  const refusal = (more: string): Error =>
    refused(
      cluster,
      `the inventory has a cluster of that name on other machines (${hosts.join(', ')}), ${more}`,
    );
  if (isComparable && known !== identity)
    throw refusal(
      `whose identity is ${known}, and not ${identity}; choose another name with --cluster, or remove that cluster`,
    );
  const agents = await Promise.all(hosts.map((host) => control.agentsOf(host, { asks: true })));
  const running = hosts.filter((_, i) => agents[i]?.length !== 0);
  if (running.length > 0)
    throw refusal(
      `and an agent has run on ${running.join(', ')} within the last 90 s. If this is another cluster or a restored copy, choose another name with --cluster. If those machines were replaced, stop them or their agents`,
    );
  const named = run.options?.replaces?.flatMap((list) => list.split(',')) ?? [];
  if (isComparable || hosts.every((host) => named.includes(host))) return;
  throw refusal(
    `and no identity shows that this is the same one. If it is another, choose a name with --cluster. If these servers have replaced those, add --replaces ${hosts.join(',')}`,
  );
}
