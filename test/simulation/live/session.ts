/** One session of a Raft process with the storage host, by the host's protocol. */
import type { ChannelCredentials } from '@grpc/grpc-js';

import * as wire from '../../../host/proto/gen/storage_host.ts';
import { protocolMajor } from '../../../host/protocol/messages.ts';
import { entryAt, parseCanonicalRun } from '../../../storage/entry-batch.ts';
import { commandPayload, snapshotMeta, voteKeys } from '../../host/support/hashicorp-writes.ts';
import { tokensIn } from '../machine/raft-node.ts';
import type { Site } from './machine.ts';

export interface Entry {
  readonly token: string;
  readonly term: bigint;
}

/** All that a node knows of its durable state. */
export interface NodeState {
  term: bigint;
  vote: string | null;
  snapshotIndex: number;
  /** Of the entries up to that index. */
  snapshot: readonly string[];
  /** Those after it. */
  log: readonly Entry[];
}

type Answer<Response> = (error: Error | null, response: Response) => void;

function asked<Response>(ask: (answer: Answer<Response>) => unknown): Promise<Response> {
  return new Promise((resolve, reject) => {
    ask((error, response) => (error === null ? resolve(response) : reject(error)));
  });
}

const noChange = { truncate: undefined, entries: undefined, metadata: undefined };

export class Session {
  readonly #client: wire.StorageHostClient;
  readonly #replica: Site['replica'];
  readonly #isHashicorp: boolean;
  #epoch = 0n;
  #sequence = 0n;

  constructor({ socket, replica, hashicorp }: Site) {
    this.#client = new wire.StorageHostClient(`unix:${socket}`, {} as ChannelCredentials);
    this.#replica = replica;
    this.#isHashicorp = hashicorp !== undefined;
  }

  /** Reads everything, as a node that starts. */
  async open(): Promise<NodeState> {
    const request = {
      replica: this.#replica,
      client: 'node',
      protocolMajor,
      opener: '',
      resumes: 0n,
    };
    const opened = await asked<wire.OpenResponse>((answer) => this.#client.open(request, answer));
    const { lastIndex = 0n, metadata, snapshot } = opened.state ?? {};
    this.#epoch = opened.epoch;
    const snapshotIndex = snapshot?.lastIncludedIndex ?? 0n;
    return {
      term: metadata?.term ?? 0n,
      vote: metadata?.votedFor?.toString() ?? null,
      snapshotIndex: Number(snapshotIndex),
      snapshot: await this.#readSnapshot(),
      log: await this.#read(snapshotIndex + 1n, lastIndex),
    };
  }

  async handBack(): Promise<void> {
    const request = { replica: this.#replica, epoch: this.#epoch, schemes: ['local'], formats: [] };
    await asked<object>((answer) => this.#client.handBack(request, answer));
  }

  /** Makes the storage host take the replica from its process. */
  async register(uri: string): Promise<void> {
    const request = { replica: this.#replica, uri, uris: undefined, create: false, client: 'node' };
    await asked<object>((answer) => this.#client.register(request, answer));
  }

  async write(change: Partial<wire.Mutation>): Promise<void> {
    const request = { replica: this.#replica, epoch: this.#epoch, ...this.#next(change) };
    await asked<wire.WriteResponse>((answer) => this.#client.writeOne(request, answer));
  }

  payloadOf(token: string): Buffer {
    return this.#isHashicorp ? commandPayload(Buffer.from(token)) : Buffer.from(token);
  }

  /** Saves a vote in a new term. For hashicorp/raft that takes three writes. */
  async vote(term: bigint, votedFor: Buffer): Promise<void> {
    const updates = this.#isHashicorp
      ? voteKeys(term, votedFor).map((key) => ({ setAuxiliary: new Map([key]) }))
      : [{ term, votedFor, setAuxiliary: new Map<string, Buffer>() }];
    for (const update of updates)
      await this.write({ metadata: { ...update, removeAuxiliary: [] } });
  }

  /** Writes a snapshot at `index`, and also removes the entries before `index`. */
  async writeSnapshot(index: bigint, { term, data }: { term: bigint; data: Buffer }) {
    const place = { lastIncludedIndex: index, lastIncludedTerm: term };
    const { peers, auxiliary } = this.#isHashicorp
      ? snapshotMeta(index, term)
      : { peers: ['127.0.0.1:1:0'], auxiliary: [] };
    const values = new Map([...auxiliary].map(([key, value]) => [key, Buffer.from(value)]));
    const metadata = { ...place, peers: [...peers], oldPeers: [], auxiliary: values };
    const parts: wire.WriteSnapshotRequest['part'][] = [
      { $case: 'begin', value: { replica: this.#replica, epoch: this.#epoch, metadata } },
      { $case: 'file', value: { path: this.#isHashicorp ? 'state.bin' : 'data', bytes: 0n } },
      { $case: 'bytes', value: data },
      { $case: 'end', value: this.#next({ truncate: { $case: 'firstKept', value: index } }) },
    ];
    await asked<wire.WriteResponse>((answer) => {
      const call = this.#client.writeSnapshot(answer);
      for (const part of parts) call.write({ part });
      call.end();
    });
  }

  #next(change: Partial<wire.Mutation>) {
    this.#sequence += 1n;
    return { sequence: this.#sequence, mutation: { ...noChange, ...change } };
  }

  async #readSnapshot(): Promise<string[]> {
    const parts: wire.ReadSnapshotResponse[] = await this.#client
      .readSnapshot({ replica: this.#replica })
      .toArray();
    const bytes = parts.flatMap(({ part }) => (part?.$case === 'bytes' ? [part.value] : []));
    return [...tokensIn([Buffer.concat(bytes)])];
  }

  async #read(first: bigint, last: bigint): Promise<Entry[]> {
    if (last < first) return [];
    const runs: wire.ReadResponse[] = await this.#client
      .read({ replica: this.#replica, first, last })
      .toArray();
    return runs.flatMap((run) => {
      const batch = parseCanonicalRun(run.canonical, run.first);
      return Array.from({ length: batch.count }, (_, i) => {
        const { payload, term } = entryAt(batch, i);
        return { token: Buffer.from(payload).toString('utf8', this.payloadOf('').length), term };
      });
    });
  }
}
