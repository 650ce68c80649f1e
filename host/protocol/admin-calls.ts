/** The admin protocol's calls (host/proto/storage_host_admin.proto), each handed to its replica. */
import type { ServerWritableStream } from '@grpc/grpc-js';

import { fail } from '../../core/errors.ts';
import { parseReplica, replicaText } from '../../core/ids.ts';
import { isPhase } from '../../core/phases.ts';
import type { StepClaim } from '../../storage/binding/migration/step-guard.ts';
import { withPace } from '../../storage/binding/record/control-file.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { RateLimit } from '../../storage/image/rate-limit.ts';
import type { TransferOptions, TransferProgress } from '../../storage/image/state-stream.ts';
import { unknownTimeFormat } from '../../storage/time-format.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';
import type { ProcessReplicas } from '../handover/process-replicas.ts';
import type { HostActivity } from '../metrics/host-activity.ts';
import { guardingAppends, type AppendGuardLimits } from '../mirror/latency-throttle.ts';
import type { Caller } from '../mirror/mirror-caller.ts';
import type * as wire from '../proto/gen/storage_host_admin.ts';
import { findReplica } from '../replicas/find-replica.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import { hostStatus, replicaStatuses } from '../replicas/replica-status.ts';
import type { ServedReplica } from '../replicas/served-replica.ts';
import { urisMessage } from './messages.ts';
import { send } from './snapshot-streams.ts';
import { answered, streamed } from './unary-calls.ts';

export interface AdminOptions {
  readonly hosted: HostedReplicas;
  readonly processes: ProcessReplicas;
  readonly families: FamilyRegistry;
  readonly activity: HostActivity;
  readonly appendGuard: AppendGuardLimits | null;
}

export function storageHostAdminCalls({
  hosted,
  processes,
  families,
  activity,
  appendGuard,
}: AdminOptions): wire.StorageHostAdminServer {
  const find = (replica: string) => findReplica(hosted.all, parseReplica(replica));
  const beginMirror = async (call: Parameters<wire.StorageHostAdminServer['mirror']>[0]) => {
    const { replica, uri, uris, bytesPerSecond } = call.request;
    await processes.obtain(replicaText(parseReplica(replica)), signalOf(call));
    const served = find(replica);
    const { mirror } = served;
    const caller = callerOf(call.request.caller);
    const target = uris === undefined ? requestedUris(families, uri) : instanceUris(uris);
    const byHand = bytesPerSecond === 0n ? null : Number(bytesPerSecond);
    // A client that does not read this message misses it. The copy does not wait, and fails by
    // itself.
    const report = (progress: TransferProgress) =>
      void send(call, progressMessage(progress)).catch(() => {});
    await mirror.inTurn(() =>
      asBulkWork(served, { call, caller, byHand, report, appendGuard }, async (options) => {
        await mirror.begin(target, caller);
        // A migration's plan has this warning already.
        const needsFormat = caller.claim === null && families.limitsOf(target).needsTimeFormat;
        if (needsFormat && !(await mirror.sides.primary.timeFormat?.()))
          void send(call, timeFormatWarning(replica)).catch(() => {});
        await mirror.bootstrap(options, caller);
      }),
    );
  };
  return {
    list: answered(async ({ replica }) => ({
      replicas: (await replicaStatuses(hosted, replica)).map((status) =>
        Object.assign(status, { process: processes.handBacks.processOf(status.replica) }),
      ),
      host: hostStatus(activity, families.schemes),
    })),
    mirror: streamed((call) => {
      const name = replicaText(parseReplica(call.request.replica));
      return processes.handBacks.holding(name, () => beginMirror(call));
    }),
    prove: streamed(async (call) => {
      const { replica, readWithinSeconds = null } = call.request;
      const served = find(replica);
      const { mirror } = served;
      const caller = callerOf(call.request.caller);
      const report = (progress: TransferProgress) =>
        void send(call, { progress: progressMessage(progress), proof: undefined }).catch(() => {});
      const { proof, file, bytesRead } = await mirror.inTurn(() =>
        asBulkWork(served, { call, caller, byHand: null, report, appendGuard }, (options) =>
          mirror.prove({ ...options, readWithinSeconds }, caller),
        ),
      );
      const { source, cut, generation, createdAt, readSince = createdAt } = proof;
      const message: wire.Proof = {
        digest: source.digest,
        firstIndex: BigInt(cut.firstIndex),
        lastIndex: BigInt(cut.lastIndex),
        generation: BigInt(generation),
        file,
        readSince,
        bytesRead: BigInt(bytesRead),
      };
      await send(call, { progress: undefined, proof: message });
    }),
    cutOver: answered(async ({ replica, caller, digest }) => {
      const { mirror } = find(replica);
      const on = digest === '' ? undefined : digest;
      const pauseMs = await mirror.inTurn(() => mirror.cutOver(on, callerOf(caller)));
      return { pauseMs, primaryLogUri: mirror.sides.primary.uris.log };
    }),
    finalize: answered(async ({ replica, caller, deletes, parks = false, lost = false }) => {
      const { mirror } = find(replica);
      const options = { deletes, parks, lost };
      return { retired: await mirror.inTurn(() => mirror.finalize(options, callerOf(caller))) };
    }),
    promote: answered(async ({ replica, caller, reason, primary, acceptsLoss = false }) => {
      const { by, claim } = callerOf(caller);
      if (claim === null) operatorOf(caller, reason, 'a side is promoted');
      const side = primary ? 'primary' : 'mirror';
      const { uris } = await hosted.promote(replica, {
        side,
        by,
        reason,
        acceptsLoss,
        ...(claim && { claim }),
      });
      return { primaryLogUri: uris.log };
    }),
    delete: answered(async ({ replica, caller, reason }) => {
      const by = operatorOf(caller, reason, 'a replica is deleted');
      return { kept: await hosted.delete(replica, { by, reason, isOperator: true }) };
    }),
    release: answered(async ({ replica, caller }) => {
      const { by } = callerOf(caller);
      return { uris: urisMessage(await processes.release(replicaText(parseReplica(replica)), by)) };
    }),
    drop: answered(async ({ replica, caller, lost = false }) => {
      const { mirror } = find(replica);
      await mirror.inTurn(() => mirror.drop(callerOf(caller), { lost }));
      return {};
    }),
  };
}

/**
 * Runs work that ends with its call and slows down for the replica's appends. The work of a
 * migration also follows the limit in its control file.
 */
async function asBulkWork<Result>(
  served: ServedReplica,
  asked: {
    readonly call: ServerWritableStream<unknown, unknown>;
    readonly caller: Caller;
    /** An operator's throttle in bytes per second; null is no limit. */
    readonly byHand: number | null;
    readonly report: (progress: TransferProgress) => void;
    readonly appendGuard: AppendGuardLimits | null;
  },
  work: (options: TransferOptions) => Promise<Result>,
): Promise<Result> {
  const { call, caller, byHand, report, appendGuard: limits } = asked;
  const signal = signalOf(call);
  const options = { signal, onProgress: nowAndThen(report) };
  signal.throwIfAborted();
  const atRate = (rateLimit: RateLimit) =>
    guardingAppends(served.appends, { limits, given: { ...options, rateLimit } }, work);
  if (caller.claim === null) return atRate({ bytesPerSecond: byHand });
  return withPace(served.store.files, served.store.directory, ({ rateLimit }) => atRate(rateLimit));
}

/** How often the caller gets a progress message for the same phase. */
const reportEveryMs = 100;

/**
 * Limits the rate of progress messages. A message for each batch would noticeably slow the copy.
 */
function nowAndThen(report: (progress: TransferProgress) => void) {
  let last: { readonly phase: string; readonly at: number } | null = null;
  return (progress: TransferProgress): void => {
    const at = performance.now();
    if (last?.phase === progress.phase && at - last.at < reportEveryMs) return;
    last = { phase: progress.phase, at };
    report(progress);
  };
}

/** Aborts when the call is cancelled. */
function signalOf(call: ServerWritableStream<unknown, unknown>): AbortSignal {
  const gone = new AbortController();
  const reason = 'the caller has disconnected';
  const end = () => gone.abort(fail('session.invalid-request', { reason }));
  if (call.cancelled) end();
  call.once('cancelled', end);
  return gone.signal;
}

/**
 * Returns the caller that a request names, with its claim.
 * @throws `session.invalid-request`
 */
function callerOf(caller: wire.Caller | undefined): Caller {
  const by = caller?.by ?? '';
  if (by === '') throw fail('session.invalid-request', { reason: 'it does not name its caller' });
  return { by, claim: caller?.claim === undefined ? null : claimOf(caller.claim) };
}

/** The caller of a call that only an operator may make. @throws `session.invalid-request` */
function operatorOf(caller: wire.Caller | undefined, reason: string, what: string): string {
  const { by, claim } = callerOf(caller);
  if (claim === null && reason !== '') return by;
  throw fail('session.invalid-request', {
    reason: `${what} only by an operator who gives a reason`,
  });
}

function claimOf({ migrationId, phase, lease, step, attempt }: wire.Claim): StepClaim {
  if (isPhase(phase)) return { migrationId, phase, token: { lease, step, attempt } };
  throw fail('session.invalid-request', { reason: `"${phase}" is not a phase of a migration` });
}

function instanceUris({ log, meta, snapshot, groupId }: wire.InstanceUris): InstanceUris {
  return { log, meta, snapshot, ...(groupId !== '' && { groupId }) };
}

function timeFormatWarning(replica: string): wire.Progress {
  const again = `run "quorumshift replica drop ${replica}", and mirror again`;
  const warning = `${unknownTimeFormat.warning}: ${unknownTimeFormat.remedy}, ${again}`;
  return { phase: '', entriesDone: 0n, entriesTotal: 0n, bytesDone: 0n, warning };
}

function progressMessage({ phase, entriesDone, entriesTotal, bytesDone }: TransferProgress) {
  const counts = [entriesDone, entriesTotal, bytesDone].map(BigInt) as [bigint, bigint, bigint];
  return { phase, entriesDone: counts[0], entriesTotal: counts[1], bytesDone: counts[2] };
}
