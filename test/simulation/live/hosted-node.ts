/**
 * A Raft node whose state the storage host keeps. It writes tokens, as `machine/raft-node.ts` does.
 * When a call fails it ends, and its next start reads everything again.
 */
import { batchOf, canonicalBytes, EntryType } from '../../../storage/entry-batch.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { applyToInstance, emptyModel } from '../../../storage/testing/state-model.ts';
import { asHashicorpWrite } from '../../host/support/hashicorp-writes.ts';
import { families } from '../machine/disks.ts';
import type { World } from '../world.ts';
import { uriOf, type Site } from './machine.ts';
import type { LiveModel } from './model.ts';
import { Session, type NodeState } from './session.ts';

interface Running {
  readonly session: Session;
  readonly state: NodeState;
}

const kindsOfWrite = ['append', 'append', 'append', 'vote', 'truncate', 'snapshot'] as const;

export class HostedNode {
  readonly #world: World;
  readonly #model: LiveModel;
  readonly #site: Site;
  #running: Running | null = null;
  #busy: Promise<void> | null = null;
  #tokens = 0;

  constructor(world: World, model: LiveModel, site: Site) {
    this.#site = site;
    this.#world = world;
    this.#model = model;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  stop(): void {
    this.#running = null;
  }

  /** Starts, or makes one write. It joins what is under way. */
  work(): Promise<void> {
    const running = this.#running;
    this.#busy ??= (running === null ? this.#start() : this.#write(running))
      .catch((error: unknown) => {
        if (!(error instanceof Error && 'metadata' in error)) throw error;
        if (this.isRunning) this.#world.note('node', `ends: ${error.message}`);
        this.stop();
      })
      .finally(() => (this.#busy = null));
    return this.#busy;
  }

  /** Restarts the node once its current work has ended. @returns whether it runs again */
  async restart(): Promise<boolean> {
    while (this.#busy !== null) await this.#busy;
    this.stop();
    await this.work();
    return this.isRunning;
  }

  /**
   * Writes an entry to the source's files, as after many elections without the storage host.
   * @returns its token, unless no node can start there
   */
  async writeToSource(files: FileLayer): Promise<string[]> {
    const token = `<w${this.#next()}>`;
    try {
      const uris = families.expand(uriOf(this.#site, 'source'));
      const instance = await families.open(uris, 'read-write', { files });
      const { lastIndex: after, meta } = instance.state();
      const term = meta.term + 1000n;
      const list = [{ index: after + 1n, term, type: EntryType.DATA, payload: Buffer.from(token) }];
      const write = { meta: { term }, entries: { after, list } };
      const isHashicorp = this.#site.hashicorp !== undefined;
      await applyToInstance(instance, isHashicorp ? asHashicorpWrite(emptyModel, write) : write);
      await instance.close();
      return [token];
    } catch {
      return [];
    }
  }

  async #start(): Promise<void> {
    const session = new Session(this.#site);
    const state = await session.open();
    this.#world.note('node', `starts with ${state.snapshotIndex + state.log.length} entries`);
    const entries = [...state.snapshot, ...state.log.map(({ token }) => token)];
    this.#model.served(state.vote === null ? entries : [...entries, state.vote]);
    this.#running = { session, state };
  }

  async #write(running: Running): Promise<void> {
    const { vote, log } = running.state;
    const kind = vote === null ? 'vote' : this.#world.pick(kindsOfWrite);
    if (kind === 'vote') await this.#vote(running);
    else if (kind === 'append' || log.length < 3) await this.#append(running);
    else if (kind === 'snapshot') await this.#snapshot(running);
    else await this.#truncate(running);
  }

  async #append({ session, state }: Running): Promise<void> {
    const { term } = state;
    const after = BigInt(state.snapshotIndex + state.log.length);
    const added = Array.from({ length: this.#world.between(1, 3) }, () => `<w${this.#next()}>`);
    const list = added.map((token, i) => {
      const index = after + BigInt(i + 1);
      return { index, term, type: EntryType.DATA, payload: session.payloadOf(token) };
    });
    await session.write({ entries: { after, canonical: canonicalBytes(batchOf(list)) } });
    state.log = [...state.log, ...added.map((token) => ({ token, term }))];
    this.#model.acknowledged(added);
  }

  async #vote({ session, state }: Running): Promise<void> {
    const number = this.#next();
    const vote = `10.9.${number >> 8}.${number & 255}:1:0`;
    const term = state.term + 1n;
    this.#model.replacing(state.vote === null ? [] : [state.vote]);
    await session.vote(term, Buffer.from(vote));
    Object.assign(state, { term, vote });
    this.#model.acknowledged([vote]);
  }

  /** Removes the last entries, as a new leader does. The leader's own entries may come later. */
  async #truncate(running: Running): Promise<void> {
    const { session, state } = running;
    await this.#vote(running);
    const kept = state.log.slice(0, -this.#world.between(1, 2));
    this.#model.replacing(state.log.slice(kept.length).map(({ token }) => token));
    const value = BigInt(state.snapshotIndex + kept.length);
    await session.write({ truncate: { $case: 'lastKept', value } });
    state.log = kept;
    this.#model.acknowledged([]);
    if (!this.#world.oneIn(4)) await this.#append(running);
  }

  async #snapshot({ session, state }: Running): Promise<void> {
    const applied = state.log.slice(0, -1);
    const snapshot = [...state.snapshot, ...applied.map(({ token }) => token)];
    const snapshotIndex = state.snapshotIndex + applied.length;
    const content = { term: applied.at(-1)?.term ?? 0n, data: Buffer.from(snapshot.join('')) };
    await session.writeSnapshot(BigInt(snapshotIndex), content);
    Object.assign(state, { snapshot, snapshotIndex, log: state.log.slice(-1) });
  }

  #next(): number {
    return (this.#tokens += 1);
  }
}
