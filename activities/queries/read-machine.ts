/** Reports the state of the machine, and the replicas that its records name. */
import { stat } from 'node:fs/promises';

import { packageVersion } from '../package-version.ts';
import { checkTokens } from '../preflight/token-checks.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { contractVersion, replicaText, type ReplicaName } from '../../core/ids.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { presentView, type AgentContext } from '../agent-context.ts';
import type {
  Finding,
  HostedReplica,
  ListReplicasRequest,
  MachineAnswer,
  ReplicaPage,
  ReplicaProcess,
} from '../contract.ts';
import { hostedTogether } from '../members/hosted-members.ts';
import { sameProcess } from '../members/read-member.ts';
import { checkMachine } from '../preflight/machine-checks.ts';
import { modeOf } from '../steps/live/storage-host-calls.ts';
import { discoverReplicas } from './discover-replicas.ts';

/** A page stays below 20 kB. */
const mostReplicas = 40;

export async function readMachine(context: AgentContext): Promise<MachineAnswer> {
  const { agentId, config, now } = context;
  const nowMs = now().getTime();
  return {
    agentId,
    ...context.runsOn,
    contractVersions: { min: contractVersion, max: contractVersion },
    version: packageVersion(),
    nowMs,
    schemes: context.families.schemes,
    findings: [
      await ownerOnly('state directory', config.stateDir),
      await ownerOnly("storage host's admin socket", config.hostAdminSocket),
      ...(await Promise.all([checkMachine(context), checkTokens(config)])).flat(),
    ].filter((finding) => finding !== null),
  };
}

/** Lists the machine's replicas in the order of their names.  @throws `agent.contract-version` */
export async function listReplicas(
  context: AgentContext,
  request: ListReplicasRequest,
): Promise<ReplicaPage> {
  if (request.contractVersion !== contractVersion) {
    const actual = request.contractVersion;
    throw fail('agent.contract-version', { supported: contractVersion, actual });
  }
  if (request.discover !== undefined) return discoverReplicas(context, request);
  const { files, config } = context;
  const { after, limit, processesOf } = request;
  const known = await knownReplicas(files, config.stateDir);
  const names = known.map((store) => replicaText(store.replica));
  const from = after === null ? 0 : names.findIndex((name) => name === after) + 1;
  const page = known.slice(from, from + Math.min(limit, mostReplicas));
  const last = page.at(-1);
  const more = from + page.length < known.length && last !== undefined;
  return {
    replicas: await Promise.all(page.map((store) => hostedReplica(store, request))),
    next: more ? replicaText(last.replica) : null,
    total: known.length,
    ...(processesOf && {
      processes: await Promise.all(processesOf.map((replica) => processOf(context, replica))),
    }),
  };
}

async function processOf(context: AgentContext, replica: ReplicaName): Promise<ReplicaProcess> {
  const others = [
    ...sameProcess(context.config, replica),
    ...(await hostedTogether(context, replica)),
  ];
  const mode = await modeOf(context, { replica, mode: null });
  return { replica, mode, clusters: [...new Set(others.map(({ cluster }) => cluster))] };
}

async function hostedReplica(
  store: RecordStore,
  { withInputs }: ListReplicasRequest,
): Promise<HostedReplica> {
  const { replica } = store;
  const nothing = { replica, primary: null, phase: null, migrationId: null, problem: null };
  try {
    const record = await store.read();
    if (record === null) return nothing;
    const { primary, phase, migrationId } = presentView(record);
    return {
      replica,
      primary,
      uris: record.primary.uris,
      phase,
      migrationId,
      ...(withInputs === true && record.migration !== null && { input: record.migration.input }),
      problem: null,
    };
  } catch (error) {
    if (!hasCode(error, 'record.corrupt') && !hasCode(error, 'format.newer')) throw error;
    return { ...nothing, problem: error.message.slice(0, 200) };
  }
}

/**
 * Checks that only its owner can write there. Null if the path does not exist, which means that no
 * storage host serves the machine.
 */
async function ownerOnly(check: string, path: string): Promise<Finding | null> {
  const found = await stat(path).catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
    throw error;
  });
  if (found === null) return null;
  const mode = found.mode & 0o777;
  // In a container, the user may have no entry in passwd.
  const uid = process.geteuid?.();
  const ok = (mode & 0o022) === 0 && (found.uid === uid || uid === 0);
  return {
    check: `permissions of the ${check}`,
    ok,
    status: ok ? 'passed' : 'failed',
    measured: `${path}: mode ${mode.toString(8).padStart(4, '0')}, owner ${found.uid}`,
    limit: `writable only by its owner, the agent's user (${uid})`,
    remedy: ok ? '' : `chown ${uid} ${path}; chmod go-w ${path}`,
  };
}
