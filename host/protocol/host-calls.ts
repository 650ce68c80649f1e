/** The protocol's calls (host/proto/storage_host.proto), each handed to its replica. */
import { once } from 'node:events';

import { hasCode } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import {
  requireUnderRoots,
  type AllowedRoots,
} from '../../storage/binding/locations/allowed-roots.ts';
import { canonicalBytes } from '../../storage/entry-batch.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';
import { adopt } from '../handover/claims.ts';
import type { ProcessReplicas } from '../handover/process-replicas.ts';
import type { HostActivity } from '../metrics/host-activity.ts';
import type { RegisterRequest, StorageHostServer } from '../proto/gen/storage_host.ts';
import { findReplica } from '../replicas/find-replica.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import type { Registration } from '../replicas/registration.ts';
import { connectionOf } from './client-connection.ts';
import { readBatch, readConfigurations } from './log-reads.ts';
import {
  invalidRequest,
  mutationOf,
  openerOf,
  protocolMajor,
  protocolMinor,
  replicaOf,
  stateMessage,
  urisMessage,
  urisOf,
} from './messages.ts';
import { readSnapshot, send, writeSnapshot } from './snapshot-streams.ts';
import { answer, answered, streamed } from './unary-calls.ts';
import { sessionWindowBytes } from './write-session.ts';
import { serveWrites } from './write-stream.ts';

/** The limit of canonical entry bytes in one mutation. hashicorp/raft recommends far less. */
export const maxWriteBytes = 64 * 1024 * 1024;

export interface HostCallsOptions {
  readonly hosted: HostedReplicas;
  readonly processes: ProcessReplicas;
  /** Where a replica that registers itself may be stored. */
  readonly places: AllowedRoots;
  /** An absolute path. */
  readonly stateDir: string;
  readonly activity: HostActivity;
  /** How long a snapshot's stream may be idle. */
  readonly idleMs: number;
}

export function storageHostCalls(options: HostCallsOptions): StorageHostServer {
  const { hosted, processes, activity, idleMs, stateDir } = options;
  const replicas = hosted.all;
  const { families } = options.places;
  const find = (replica: ReplicaName) => findReplica(replicas, replica);
  const registrationOf = async (request: RegisterRequest): Promise<Registration> => {
    const registration = parseRegistration(request, families);
    await adopt(options, registration.replica);
    if (!hosted.knows(replicaText(registration.replica))) {
      await requireUnderRoots(options.places, [registration.uris()]);
    }
    await processes.locate(registration, options);
    return registration;
  };
  return {
    describe: answered(async () => ({
      protocolMajor,
      protocolMinor,
      replicas: [...replicas.keys()].map(nameOf),
      maxWriteBytes: BigInt(maxWriteBytes),
      windowBytes: BigInt(sessionWindowBytes),
      stateDir,
    })),
    open: answered(async (request, call) => {
      const { refuseInUse = false } = request;
      const opener = { ...openerOf(request), refuseInUse, connection: connectionOf(call) };
      const { epoch, state, lastTerm } = await find(replicaOf(request.replica)).open(opener);
      return { epoch, state: stateMessage(state, lastTerm) };
    }),
    getState: answered(async (request) => {
      const { state, lastTerm } = await find(replicaOf(request.replica)).state();
      return stateMessage(state, lastTerm);
    }),
    writeOne: answered(async ({ replica, epoch, sequence, mutation }, call) => {
      const served = find(replicaOf(replica));
      served.called(epoch, connectionOf(call));
      await served.apply(epoch, mutationOf(mutation));
      return { sequence };
    }),
    write: (call) => {
      void activity.duringWrites(() => serveWrites(call, find));
    },
    read: streamed(async (call) => {
      const { replica, first, last } = call.request;
      for await (const batch of find(replicaOf(replica)).read(first, last)) {
        if (call.cancelled) return;
        await send(call, { first: batch.firstIndex, canonical: canonicalBytes(batch) });
      }
    }),
    readBatch: answered(({ replica, ...range }) =>
      readBatch(find(replicaOf(replica)), range, maxWriteBytes),
    ),
    readConfigurations: streamed(async (call) => {
      const { replica, ...range } = call.request;
      for await (const found of readConfigurations(find(replicaOf(replica)), range)) {
        if (call.cancelled) return;
        await send(call, found);
      }
    }),
    register: answered(async (request) => {
      const registration = await registrationOf(request);
      try {
        return { uris: urisMessage(await hosted.register(registration)) };
      } catch (error) {
        if (!hasCode(error, 'replica.with-process')) throw error;
        return { uris: urisMessage(await processes.serve(registration)) };
      }
    }),
    keep: streamed(async (call) => {
      const {
        registration: given,
        schemes,
        wholeTree = false,
        abilities,
        isOpen = false,
      } = call.request;
      const { formats = [], takesBack = false } = abilities ?? {};
      const opens = [...schemes, ...formats];
      if (given === undefined) throw invalidRequest('it must contain a registration');
      const registration = await registrationOf(given);
      const kept = await processes.keep(registration, opens, { isOpen });
      if ('served' in kept) {
        await send(call, { event: { $case: 'served', value: kept.served }, directory: '' });
        return;
      }
      const { open, directory } = kept;
      await send(call, { event: { $case: 'open', value: urisMessage(open) }, directory });
      const ask = () => {
        void send(call, { event: { $case: 'give', value: {} }, directory: '' }).catch(() => {});
      };
      const name = replicaText(registration.replica);
      const left = processes.connected(name, ask, { wholeTree });
      await processes.handBacks.announcing(name, { opens, takesBack }, async () => {
        if (!call.cancelled) await once(call, 'cancelled');
      });
      left();
    }),
    awaitHandBack: streamed(async (call) => {
      const { replica, schemes, formats, ...retry } = call.request;
      const name = replicaText(replicaOf(replica));
      const directory = hosted.recordOf(name).directory.root;
      const awaited = { ...retry, opens: [...schemes, ...formats], isGone: () => call.cancelled };
      if (await processes.handBacks.offer(name, awaited)) await send(call, { directory });
    }),
    handBack: answered(async ({ replica, schemes, formats, epoch }) => {
      const opens = [...schemes, ...formats];
      await processes.handBack(replicaText(replicaOf(replica)), { epoch, opens });
      return {};
    }),
    take: answered(async (request, call) => {
      const name = replicaText(replicaOf(request.replica));
      const opener = { ...openerOf(request), connection: connectionOf(call) };
      const { epoch, state, lastTerm } = await processes.take(name, opener);
      return { epoch, state: stateMessage(state, lastTerm) };
    }),
    postpone: answered(async ({ replica, reason }) => ({
      asked: processes.postpone(replicaText(replicaOf(replica)), reason),
    })),
    closeSession: answered(async ({ replica, epoch }) => {
      await find(replicaOf(replica)).closeSession(epoch);
      return {};
    }),
    delete: answered(async ({ replica, client, reason }) => {
      const by = `client ${client || 'without a name'}`;
      await adopt(options, replicaOf(replica));
      await hosted.delete(replicaText(replicaOf(replica)), { by, reason });
      return {};
    }),
    writeSnapshot: (call, callback) => {
      void answer(callback, () =>
        activity.duringSnapshot(() => writeSnapshot(call, { find, idleMs })),
      );
    },
    readSnapshot: streamed((call) =>
      activity.duringSnapshot(() => readSnapshot(call, { find, idleMs })),
    ),
  };
}

/** @throws `session.invalid-request`, `uri.*` */
function parseRegistration(
  { replica, uri, uris: given, create }: RegisterRequest,
  families: FamilyRegistry,
): Registration {
  const uris = requestedUris(families, given === undefined ? uri : urisOf(given));
  return { replica: replicaOf(replica), uris: () => uris, create };
}

function nameOf(text: string): ReplicaName {
  const [cluster = '', member = ''] = text.split('/');
  return { cluster, member };
}
