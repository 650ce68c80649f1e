/**
 * Gives each machine a name that no other machine of the fleet has (ENROLL-4). Many clusters have
 * a server `node1`, and even host names repeat between data centers.
 */
import { machineKeys } from '../../control/signing/key-directory.ts';
import { isName } from '../../core/ids.ts';
import type { Survey } from '../../remote/enrollment.ts';
import { refused, storedCluster } from './plan.ts';
import { requireSameCluster, type Fleet } from './same-cluster.ts';

interface Unnamed {
  readonly link: { readonly name: string };
  readonly survey: Survey;
  readonly member: string;
  /** Its name in `--inventory`. */
  readonly declared?: string;
}

export async function withNames<One extends Unnamed>(
  run: Fleet,
  machines: readonly One[],
  identity: string | null = null,
): Promise<(One & { host: string })[]> {
  await requireSameCluster(run, machines, identity);
  const named: (One & { host: string })[] = [];
  for (const machine of machines) {
    const host = await nameOf(
      run,
      machine,
      named.map((one) => one.host),
    );
    named.push({ ...machine, host });
  }
  return named;
}

async function nameOf(run: Fleet, machine: Unnamed, taken: readonly string[]): Promise<string> {
  const { link, survey, member, declared } = machine;
  const { agentsOf, keys, inventory } = run.control;
  const own = survey.config?.host;
  if (own !== undefined && declared !== undefined && own !== declared)
    throw refused(
      link.name,
      `its agent is ${own}, so the inventory must call it that, and not ${declared}`,
    );
  const stored = storedCluster(run)?.members.find((one) => one.member === member)?.host;
  const fixed = own ?? declared ?? stored;

  async function whyTaken(name: string): Promise<string | null> {
    if (taken.includes(name)) return 'has it too; see "Cloned machines" in docs/operate/agent.md';
    const enrolled = machineKeys(keys, name);
    if (enrolled.includes(survey.key ?? '')) return null;
    const pollers = await agentsOf(name);
    const other = pollers.find((poller) => !poller.startsWith(`${survey.agentId} `));
    if (other !== undefined)
      return `has had an agent of that name within the last 90 s (${other}); stop it`;
    // A machine that was rebuilt takes its predecessor's place.
    if (name === stored) return null;
    if (enrolled.length > 0)
      return `has its key; if that one is gone, run "quorumshift key revoke ${name}"`;
    const isListed = inventory.clusters.some(({ members }) =>
      members.some(({ host }) => host === name),
    );
    return isListed && name !== fixed ? 'has it in the inventory' : null;
  }

  const invented = [survey.hostname, `${run.cluster}-${member}`.slice(-64)];
  let reason = '';
  for (const name of fixed === undefined
    ? invented.filter((one) => isName(one) && !one.startsWith('localhost'))
    : [fixed]) {
    const why = await whyTaken(name);
    if (why === null) return name;
    reason = `its name would be ${name}, but another machine ${why}`;
  }
  throw refused(link.name, reason);
}
