/** The status of a replica, for operators and agents. */
import { assert, hasCode } from '../../core/errors.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { isOutOfSpace } from '../../storage/files/system-errors.ts';
import { isHalfDeleted } from '../handover/handover.ts';
import type { HostActivity } from '../metrics/host-activity.ts';
import type { HostStatus, ReplicaStatus } from '../proto/gen/storage_host_admin.ts';
import { isDeletionRequested } from './deletion-request.ts';
import type { HostedReplicas } from './hosted-replicas.ts';
import { knownLocation } from './registered-location.ts';
import { adviceFor, alarmsOf, type Advice } from './replica-advice.ts';
import type { ServedReplica } from './served-replica.ts';

/** A mirror is reported as slow if it doubles the time of most appends, and adds this much. */
const slowMirrorMs = 100;
const fewestAppends = 3;

/** Lists the replica `only` if the storage host has it, and otherwise all. */
export function replicaStatuses(hosted: HostedReplicas, only = ''): Promise<ReplicaStatus[]> {
  const listed = [...hosted.all].filter(([name]) => name === only || !hosted.all.has(only));
  return Promise.all(
    listed.map(([name, served]) => {
      const refusal = served instanceof Error ? served : served.refusal;
      if (refusal !== null) return refusedStatus(hosted, name, refusal);
      assert(!(served instanceof Error), 'what is refused has a reason');
      return servedStatus(name, served);
    }),
  );
}

/** Lists a replica's alarms, without the measurements that its whole status takes. */
export async function replicaAlarms(hosted: HostedReplicas, name: string): Promise<string[]> {
  const served = hosted.all.get(name);
  if (served === undefined) return [];
  if (served instanceof Error) return (await refusedStatus(hosted, name, served)).alarms;
  if (served.refusal !== null) return (await refusedStatus(hosted, name, served.refusal)).alarms;
  const lostSnapshot = await served.lostSnapshot();
  return alarmsOf({
    record: await served.store.read(),
    loss: served.mirror.knownLoss,
    lostSnapshot,
  });
}

/** The status of a refused replica, from its record if that is readable. */
async function refusedStatus(
  hosted: HostedReplicas,
  name: string,
  refusal: Error,
): Promise<ReplicaStatus> {
  const store = hosted.recordOf(name);
  const record = await store.read().catch(() => null);
  const log = (record?.primary.uris ?? (await knownLocation(store).catch(() => null)))?.log;
  const hasTombstone = await isHalfDeleted(store).catch(() => false);
  const newer = hosted.newerSideOf(refusal);
  const advice = adviceFor({ name, record, refusal, holdsProof: false, hasTombstone, newer });
  const named = record === null ? {} : recordParts(record);
  const withProcess = hasCode(refusal, 'replica.with-process');
  return {
    ...nothingServed,
    ...named,
    ...advice,
    primary:
      log === undefined ? undefined : { family: log.slice(0, log.indexOf(':')), logUri: log },
    replica: name,
    refusal: refusal.message,
    withProcess,
    outOfSpace: outOfSpaceOf(refusal),
  };
}

function recordParts(record: BindingRecord) {
  const { generation, primary, mirror, former, migration } = record;
  return {
    generation: BigInt(generation),
    primary: { family: '', logUri: primary.uris.log },
    mirror: mirror ? { family: '', logUri: mirror.ref.uris.log } : undefined,
    mirrorWasPrimary: mirror?.wasPrimary ?? false,
    stage: mirror?.stage ?? '',
    former: former ? { ...former, logUri: former.ref.uris.log } : undefined,
    migrationId: migration?.id ?? '',
    migrationPhase: migration?.phase ?? '',
  };
}

async function servedStatus(name: string, served: ServedReplica): Promise<ReplicaStatus> {
  const { record, state, epoch, appendedEntries } = await served.status();
  const { primary, mirror } = served.mirror.sides;
  const holdsProof = served.mirror.holdsProof(record);
  const named = recordParts(record);
  const slowMirror = slowMirrorOf(served);
  const loss = served.mirror.knownLoss;
  return {
    ...named,
    ...adviceFor({
      name,
      record,
      refusal: null,
      holdsProof,
      loss,
      lostSnapshot: await served.lostSnapshot(),
      slowMirror,
      failure: served.failure,
      isUnwanted: !served.hasSession && (await isDeletionRequested(served.store)),
    }),
    replica: name,
    refusal: '',
    withProcess: false,
    epoch,
    primary: { family: primary.family, logUri: primary.uris.log },
    mirror: named.mirror && { ...named.mirror, family: mirror?.family ?? '' },
    firstIndex: state.firstIndex,
    lastIndex: state.lastIndex,
    term: state.meta.term,
    snapshotIndex: state.snapshot?.lastIncludedIndex ?? 0n,
    appendedEntries,
    validation: validationOf(served),
    ...latenciesOf(served),
    pauses: served.pauses,
    slowMirror,
    outOfSpace: outOfSpaceOf(served.failure),
  };
}

function outOfSpaceOf(failure: Error | null): string | undefined {
  const isOwn = isOutOfSpace(failure) && !hasCode(failure, 'pair.mirror-failed');
  return isOwn ? failure?.message : undefined;
}

function slowMirrorOf(served: ServedReplica): string | undefined {
  const { mirror } = served.mirror.sides;
  // In a whole minute, the many fast appends before a slowdown would outnumber the slow ones.
  const latest = served.latencies(5_000);
  const { primary, lag } = latest.lag.count >= fewestAppends ? latest : served.latencies();
  const isSlow = lag.count >= fewestAppends && lag.p50Ms >= Math.max(slowMirrorMs, primary.p50Ms);
  if (mirror === null || !isSlow) return undefined;
  return `the mirror ${mirror.uris.log} is slow, and delays most appends by ${lag.p50Ms.toFixed(0)} ms`;
}

function validationOf({ mirror }: ServedReplica) {
  const last = mirror.lastValidation;
  return last === null ? undefined : { ...last, bytesRead: BigInt(last.bytesRead) };
}

function latenciesOf(served: ServedReplica) {
  const { append, mirror, lag } = served.latencies();
  return {
    appendP50Ms: append.p50Ms,
    appendP99Ms: append.p99Ms,
    mirrorP99Ms: mirror.p99Ms,
    mirrorLagP99Ms: lag.p99Ms,
    hasSession: served.hasSession,
    entriesPerSecond: served.entriesPerSecond,
  };
}

export function hostStatus(activity: HostActivity, schemes: readonly string[] = []): HostStatus {
  const { p50Ms, p99Ms, maxMs } = activity.eventLoopDelay;
  return {
    eventLoopP50Ms: p50Ms,
    eventLoopP99Ms: p99Ms,
    eventLoopMaxMs: maxMs,
    fileSyncs: BigInt(activity.fileSyncs),
    writeStreams: activity.writeStreams,
    snapshotStreams: activity.snapshotStreams,
    schemes: [...schemes],
  };
}

const nothingServed: Omit<ReplicaStatus, 'replica' | 'refusal' | 'withProcess' | keyof Advice> = {
  epoch: 0n,
  generation: 0n,
  primary: undefined,
  mirror: undefined,
  mirrorWasPrimary: false,
  stage: '',
  former: undefined,
  migrationId: '',
  migrationPhase: '',
  firstIndex: 0n,
  lastIndex: 0n,
  term: 0n,
  snapshotIndex: 0n,
  appendedEntries: 0n,
  validation: undefined,
  appendP50Ms: 0,
  appendP99Ms: 0,
  mirrorP99Ms: 0,
  mirrorLagP99Ms: 0,
  hasSession: false,
  entriesPerSecond: 0,
};
