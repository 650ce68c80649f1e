/**
 * Finds out what a started node runs on, and as which member (SITE-18). The verdict `wrong` stops
 * the node, so it requires evidence that a healthy node never gives, even while starting.
 */
import { hasCode } from '../../core/errors.ts';
import { decisionIn, type Sighting, type StepFacts } from '../../core/migration/step-facts.ts';
import { programs } from '../../core/raft/programs.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import type { Migration } from '../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../storage/binding/migration/migration-history.ts';
import type { AgentContext } from '../agent-context.ts';
import { refuseOtherBackend } from '../hooks/backend-in-use.ts';
import { hasNoProcess, isLocked } from '../members/absence.ts';
import { StatusError } from '../members/adapters/http-call.ts';
import { serverAccessOf } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import type { NodeOnStorage } from './site.ts';

export type Verdict = { readonly wrong: string } | { readonly seen: Sighting };

/** The facts that were recorded about a node before its stop. */
export type FormerNode = Pick<
  StepFacts['stop'],
  'raftId' | 'commitIndex' | 'fellSilent' | 'isForeseen'
>;

interface Report {
  readonly raftId?: string | undefined;
  readonly commitIndex?: string;
  readonly lastIndex?: string;
}

/**
 * Asks the node for its identity.
 * @returns a function to call once the node is stopped
 */
export async function beforeStop(
  context: AgentContext,
  node: NodeOnStorage,
): Promise<() => Promise<FormerNode>> {
  const report = await reportOf(context, node);
  if (report === null) return async () => ({});
  const supervision = context.sites?.supervision;
  const { commitIndex } = report;
  const raftId = report.raftId ?? (await supervision?.serverId(node));
  const former: FormerNode = {
    fellSilent: true,
    ...(raftId && { raftId }),
    ...(commitIndex && { commitIndex }),
    ...((await supervision?.foresee(node, raftId))?.length === 0 && { isForeseen: true }),
  };
  // A proxy, or the address of another node, also answers for a node that is down.
  return async () => ((await reportOf(context, node)) === null ? former : {});
}

/**
 * Reads what the first stop recorded about the node. An operator who has accepted a loss may have
 * given the node other state and another id.
 */
export function formerNode(migration: Migration): FormerNode {
  const former: FormerNode = resultsOf(migration, 'stop')[0]?.info ?? {};
  const hasAccepted = migration.results.some((one) => decisionIn(one)?.decision === 'accept');
  return hasAccepted ? { ...(former.fellSilent && { fellSilent: true }) } : former;
}

/**
 * Returns the most that a check can confirm. Without the node's former id, no check can confirm its
 * identity.
 */
export function mostSeen({ raftId }: FormerNode): Sighting {
  return raftId === undefined ? 'copy' : 'member';
}

export interface Look {
  readonly node: NodeOnStorage;
  readonly former: FormerNode;
  /** Whether the node's probe hook has passed, so that the node has finished starting. */
  readonly serves: boolean;
}

export async function lookAtNode(context: AgentContext, look: Look): Promise<Verdict> {
  const { node, former, serves } = look;
  const supervision = context.sites?.supervision;
  const backend = await otherBackend(context, node);
  if (backend !== null) return { wrong: backend };
  const log = (await isLocked(context, node.uris)) ? null : await supervision?.otherLog(node);
  if (log != null) return { wrong: `its process has opened ${log}` };
  // Ask the node first, so that a node which answers has had time to open its storage.
  const report = former.fellSilent ? await reportOf(context, node) : null;
  const isOpen = await hasOpen(context, node);
  const elsewhere = report === null || isOpen ? null : await otherStorage(context, look, report);
  if (elsewhere !== null) return { wrong: elsewhere };
  const raftId =
    report === null || former.raftId === undefined
      ? undefined
      : (report.raftId ?? (await supervision?.serverId(node)));
  if (raftId !== undefined && raftId !== former.raftId)
    return { wrong: `it has the id "${raftId}", but had "${former.raftId}" before its stop` };
  if (isOpen) return { seen: raftId === undefined ? 'copy' : 'member' };
  return { seen: serves || report !== null ? 'node' : 'nothing' };
}

/**
 * Returns the node's report, or null if the node does not answer. A server that is sealed, empty or
 * refuses the token has answered.
 */
async function reportOf(context: AgentContext, { replica }: NodeOnStorage): Promise<Report | null> {
  try {
    return (await context.memberAdapter(replica)?.view()) ?? null;
  } catch {
    const access = serverAccessOf(context.config, replica);
    if (access === null) return null;
    return new ServerApi(access).send('GET', programs[access.kind].probe.path).then(
      () => ({}),
      (error: unknown) => (error instanceof StatusError ? {} : null),
    );
  }
}

async function hasOpen(context: AgentContext, { uris }: NodeOnStorage): Promise<boolean> {
  if (isLocking(context, uris)) return isLocked(context, uris);
  const paths = ownPaths(context.families, uris);
  return (await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true })).length > 0;
}

function isLocking({ families }: AgentContext, uris: NodeOnStorage['uris']): boolean {
  return families.familyOf(uris).programLock?.(uris) !== undefined;
}

function otherBackend(context: AgentContext, node: NodeOnStorage): Promise<string | null> {
  return refuseOtherBackend(context, node).then(
    () => null,
    (error: unknown) => {
      if (!hasCode(error, 'probe.wrong-backend')) throw error;
      const { actual, family, holder, file } = error.details;
      return `it uses ${actual} instead of ${family}, and ${holder} has locked ${file}`;
    },
  );
}

/** The evidence that a node which answers without having its copy open runs on something else. */
async function otherStorage(
  context: AgentContext,
  { node, former, serves }: Look,
  { lastIndex }: Report,
): Promise<string | null> {
  // The known programs open their storage before their API. Any other program may answer earlier.
  if (!serves && serverAccessOf(context.config, node.replica) === null) return null;
  if (isLocking(context, node.uris)) {
    // The node may have exited or restarted since it answered.
    const persists =
      (await reportOf(context, node)) !== null && (await hasNoProcess(context, node));
    return persists ? 'it answers, but no process has that copy open' : null;
  }
  // A healthy node whose log is empty may have no file open, but it never loses a committed entry.
  const { commitIndex = '0' } = former;
  const isBehind = lastIndex !== undefined && BigInt(lastIndex) < BigInt(commitIndex);
  return isBehind && (await hasNoProcess(context, node))
    ? `no process has that copy open, and its log ends at ${lastIndex}, although it had committed ${commitIndex}`
    : null;
}
