/** The files that a program writes beside its Raft state, on a file system that crashes. */
import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { describe, expect, test } from 'vitest';

import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import {
  makeDirectories,
  readWhole,
  removeDurably,
  writeDurably,
} from '../../../storage/files/durable-files.ts';
import { readAnyFence, readFence, readInnerFence } from '../../../storage/files/fence-text.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { everyCrash } from '../../../storage/testing/every-crash.ts';
import { isSampled } from '../../setup/sampling.ts';

const families = defaultFamilies();
const [source, target] = [families.expand('boltdb:///data/a'), families.expand('wal:///data/b')];
const state = '/state/replicas/kv/n1';

class Machine {
  readonly files: CrashFileLayer;
  #served: ServedReplica | null = null;

  constructor(files = new CrashFileLayer(1)) {
    this.files = files;
  }

  get mirror(): ServedReplica['mirror'] {
    if (this.#served === null) throw new Error('the replica is not served');
    return this.#served.mirror;
  }

  async restart(): Promise<this> {
    await this.#served?.close();
    this.#served = await ServedReplica.start({
      files: this.files,
      families,
      stateDir: '/state',
      replica: { cluster: 'kv', member: 'n1' },
      uris: source,
      create: true,
      policy: { onFailure: 'detach', limitMs: null },
      fullValidationEverySeconds: 0,
      by: 'test',
      log: () => {},
    });
    return this;
  }

  /** Cuts over from a source in which the program has written the file `id`. */
  async soak(): Promise<this> {
    await this.restart();
    await this.write('a/id', '1');
    await this.mirror.begin(target);
    await this.mirror.bootstrap();
    await this.cutOver();
    return this;
  }

  async cutOver(): Promise<void> {
    await this.mirror.prove();
    await this.mirror.cutOver();
  }

  async write(name: string, text: string): Promise<void> {
    await makeDirectories(this.files, dirname(`/data/${name}`));
    await writeDurably(this.files, `/data/${name}`, Buffer.from(text));
  }

  remove(name: string): Promise<void> {
    return removeDurably(this.files, `/data/${name}`);
  }

  async read(path: string): Promise<string | null> {
    return (await readWhole(this.files, path, 1_000_000))?.toString() ?? null;
  }

  /** The file's content in the source and in the target. */
  both(name: string): Promise<(string | null)[]> {
    return Promise.all([this.read(`/data/a/${name}`), this.read(`/data/b/${name}`)]);
  }
}

function refusalOf(path: string): object {
  return { code: 'instance.stray-file', details: { path } };
}

function inTheWay(path: string): object {
  return { code: 'mirror.file-in-the-way', details: { path } };
}

describe('a side file [CUT-23]', () => {
  test.for(['a', 'b'])(
    'that is added or changed in %s survives a restart, on both sides',
    async (side) => {
      const machine = await new Machine().soak();
      await machine.write(`${side}/id`, '2');
      await machine.write(`${side}/new`, 'new');
      await machine.restart();
      expect(await machine.both('id')).toEqual(['2', '2']);
      expect(await machine.both('new')).toEqual(['new', 'new']);
    },
  );

  test('is not overwritten without a ledger, and is carried by one of format 1', async () => {
    const machine = await new Machine().soak();
    await removeDurably(machine.files, `${state}/side-files.json`);
    await machine.write('a/id', '2');
    await machine.restart();
    expect(await machine.both('id')).toEqual(['2', '1']);
    await writeDurably(
      machine.files,
      `${state}/side-files.json`,
      await readFile('test/golden/side-files-1.json'),
    );
    await machine.restart();
    expect(await machine.both('id')).toEqual(['2', '2']);
  });

  test('that only a detached source has is carried before that is deleted, and stays there too', async () => {
    const machine = await new Machine().soak();
    await machine.remove('a/raft.db');
    await machine.restart();
    await machine.write('a/id', '2');
    await machine.write('a/quorumshift.yaml', 'new');
    await machine.mirror.drop();
    expect(await machine.both('id')).toEqual(['2', '2']);
    expect(await machine.both('quorumshift.yaml')).toEqual(['new', 'new']);
  });

  test('is carried after a crash at any point, even if it has changed once more', async () => {
    await everyCrash({
      seed: 1,
      tries: (k) => isSampled(k, { oneIn: 3 }),
      prepare: async (files) => {
        const machine = await new Machine(files).soak();
        await machine.write('a/id', '2');
        return machine;
      },
      run: async (_, { mirror }) => void (await mirror.prove()),
      check: async (files) => {
        const machine = new Machine(files);
        expect(await machine.read('/data/a/id')).toBe('2');
        await machine.write('a/id', '3');
        await machine.restart();
        expect(await machine.both('id')).toEqual(['3', '3']);
      },
    });
  });
});

test.for([
  ['raft.db.bak', 'raft.db.bak'],
  ['peers.json', 'peers.json'],
  ['certs/key', 'certs'],
  ['snapshots/saved.tar', 'snapshots/saved.tar'],
  ['snapshots/saved/one', 'snapshots/saved'],
])(
  '%s in the primary stops each step by its name, but not the replica [CUT-23]',
  async ([name, named]) => {
    const machine = await new Machine().restart();
    const refusal = refusalOf(`/data/a/${named}`);
    await machine.mirror.begin(target);
    await machine.mirror.bootstrap();
    await machine.mirror.prove();
    await machine.write(`a/${name}`, 'x'.repeat(70_000));
    await expect(machine.mirror.cutOver()).rejects.toMatchObject(refusal);
    await machine.restart();
    await expect(machine.mirror.prove()).rejects.toMatchObject(refusal);
    await machine.mirror.drop();
    await expect(machine.mirror.begin(target)).rejects.toMatchObject(refusal);
    expect(await machine.read(`/data/a/${name}`)).toHaveLength(70_000);
  },
);

describe('the directory of a finalized source [CUT-7]', () => {
  test.for([true, false])(
    'is never open to a new log, and keeps its files after any crash (deleted: %s)',
    async (deletes) => {
      await everyCrash({
        seed: 2,
        tries: (k) => isSampled(k, { oneIn: 4, turn: deletes ? 0 : 2 }),
        prepare: (files) => new Machine(files).soak(),
        run: async (_, { mirror }) => void (await mirror.finalize({ deletes })),
        check: async (files) => {
          const blocker = (await readFence(files, '/data/a')) ? '/data/a' : '/data/a/raft.db';
          expect((await files.stat(blocker))?.bytes).toBeGreaterThan(0);
          const machine = await new Machine(files).restart();
          await machine.mirror.finalize({ deletes });
          expect(await readInnerFence(files, '/data/a')).toMatchObject({
            holds: deletes ? 'deleted' : 'directory',
          });
          expect((await files.list('/data/a')).toSorted()).toEqual([
            'id',
            'quorumshift-fence.json',
            'raft.db',
            'wal',
          ]);
          expect(await machine.both('id')).toEqual(['1', '1']);
          expect(await files.list('/data')).not.toContain('a.quorumshift-guards');
        },
      });
    },
  );

  test('stays fenced if it was emptied, so that the program creates no new identity', async () => {
    const machine = await new Machine().soak();
    for (const name of ['a/raft.db', 'a/id']) await machine.remove(name);
    await machine.restart();
    await machine.mirror.drop();
    expect(await readFence(machine.files, '/data/a')).toMatchObject({ holds: 'deleted' });
    expect(await machine.read('/data/b/id')).toBe('1');
  });

  test('becomes a target again once the program’s files are moved out', async () => {
    const machine = await new Machine().soak();
    await machine.mirror.finalize({ deletes: false });
    await expect(machine.mirror.begin(source)).rejects.toMatchObject(inTheWay('/data/a/id'));
    await machine.remove('a/id');
    await machine.mirror.begin(source);
    await machine.mirror.bootstrap();
    await machine.write('a/id', 'put back');
    await machine.cutOver();
    expect(await readAnyFence(machine.files, '/data/a')).toBeNull();
    expect(await machine.both('id')).toEqual(['put back', 'put back']);
  });
});
