/** What an apply and a put do to the inventory and the freezes. */
import { describe, expect, test } from 'vitest';

import type { HostedReplica } from '../../activities/contract.ts';
import { FreezeClient } from '../../client/freezes/freeze-client.ts';
import { putInventory, type AskMachines } from '../../client/put-inventory.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { inventoryDigest } from '../../control/inventory/inventory-table.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { exclusively } from '../../control/store/exclusive-work.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { Losses } from '../../core/view/inventory-losses.ts';
import { missing } from '../setup/toolchain.ts';
import { families, locationOf, onBothDatabases, openAgain, withStore } from './open-store.ts';
import { apply, cluster, inventoryOf, unasked } from './apply-file.ts';

async function put(
  store: ControlStore,
  inventory: object,
  ask = unasked,
  named: Partial<Losses> = {},
) {
  const content = canonicalJson(parseInventory(families, JSON.stringify(inventory), 'f'));
  const given = {
    content,
    digest: inventoryDigest(content),
    by: 'ann',
    expected: null,
    dryRun: false,
    losses: { remove: [], unfreeze: [], ...named },
  };
  return (await putInventory(store, ask, given)).done;
}

const clustersOf = async (store: ControlStore) =>
  (await store.inventories.current())?.inventory.clusters ?? [];
const namesOf = async (store: ControlStore) => (await clustersOf(store)).map((one) => one.cluster);
const sourceOf = async (store: ControlStore) =>
  (await clustersOf(store))[0]?.members[0]?.source.log;
const linesOf = async (store: ControlStore) => (await store.audit.ends()).head.seq;
const reasonsOf = async (store: ControlStore) =>
  (await store.freezes.open()).map(({ reason }) => reason);
const freezesOf = ({ controlDir }: ControlStore) =>
  new FreezeClient({ store: locationOf(controlDir), identity: 'ann' });

const sale = { labels: { env: 'prod' }, from: '2999-11-25', until: '2999-11-30', reason: 'a sale' };

describe('an apply [OPS-26]', () => {
  onBothDatabases(missing('postgres'), (withEither) => {
    test('a dry run or a repeated apply changes nothing and writes no audit line', () =>
      withEither(async (store) => {
        const file = {
          inventory: inventoryOf(cluster('a')),
          freezes: { sale, now: { reason: 'x' } },
        };
        const changes = ['create freeze sale', 'create freeze now', 'create cluster a'];
        expect(await apply(store, file, { dryRun: true })).toEqual(changes);
        expect([await linesOf(store), await namesOf(store), await reasonsOf(store)]).toEqual([
          0,
          [],
          [],
        ]);
        expect(await apply(store, file)).toEqual(changes);
        expect(await linesOf(store)).toBe(6);
        expect(await apply(store, file, { prune: true })).toEqual([]);
        expect([await linesOf(store), (await reasonsOf(store)).length]).toEqual([6, 2]);
      }));

    test('an apply waits for another process’s apply, and gives up at its timeout', () =>
      withEither(async (store, controlDir) => {
        const other = await openAgain(controlDir);
        const second = () => exclusively(other, { key: 'k', waitMs: 0 }, async () => ({}));
        const first = await exclusively(store, { key: 'k', waitMs: 0 }, async (isHeld) => ({
          seen: [await second(), await isHeld()],
          waiting: exclusively(other, { key: 'k', waitMs: 60_000 }, async () => ({
            isHeld: await isHeld(),
          })),
        }));
        expect([first?.seen, await first?.waiting]).toEqual([[null, true], { isHeld: false }]);
        await other.close();
      }));
  });

  test('an apply of an invalid file names the line of each problem, and changes nothing', () =>
    withStore(async (store) => {
      const freezes =
        'freezes:\n  fine: { reason: x }\n  typo: { cluster: b, reason: x }\n  late: { until: soon, reason: x }\n';
      await expect(apply(store, freezes)).rejects.toThrow(
        /^line 3, .*cluster b .*\n.*line 4, .*"soon"/,
      );
      const members = 'inventory:\n  version: 1\n  clusters:\n    a:\n      members:\n        n1: ';
      await expect(apply(store, `${members}{ host: m1, source: /a }`)).rejects.toThrow(
        /^line 6, .*inventory.clusters.a.members.n1.source/,
      );
      await expect(apply(store, 'freeze: {}')).rejects.toThrow('"freeze" is not a known key');
      expect([await linesOf(store), await reasonsOf(store)]).toEqual([0, []]);
    }));

  test('an apply keeps the order of clusters with numeric names, and treats a list like a map', () =>
    withStore(async (store) => {
      const entry = (name: string) =>
        `    "${name}": { members: { n1: { host: m1, source: "local:///${name}" } } }\n`;
      await apply(store, `inventory:\n  version: 1\n  clusters:\n${entry('2')}${entry('1')}`);
      const clusters = await clustersOf(store);
      expect(await namesOf(store)).toEqual(['2', '1']);
      expect(await apply(store, { inventory: { version: 1, clusters } })).toEqual([]);
      const reversed = { inventory: { version: 1, clusters: clusters.toReversed() } };
      expect(await apply(store, reversed)).toEqual(['update inventory']);
    }));

  test('an apply with --prune deletes only the clusters that an earlier apply declared', () =>
    withStore(async (store) => {
      await put(store, inventoryOf(cluster('enrolled'), cluster('a')));
      const both = { inventory: inventoryOf(cluster('a'), cluster('b')) };
      expect(await apply(store, both)).toEqual([
        'adopt cluster a',
        'create cluster b',
        'update inventory',
      ]);
      const one = { inventory: inventoryOf(cluster('b', 'staging')) };
      expect(await apply(store, one)).toEqual([
        'update cluster b labels.env=staging',
        'update inventory',
        'cluster a is no longer declared, and stays until an apply with --prune',
      ]);
      expect(await apply(store, {}, { prune: true })).toEqual([]);
      expect(await apply(store, one, { prune: true })).toEqual(['delete cluster a']);
      expect(await namesOf(store)).toEqual(['b', 'enrolled']);
      // A cluster that was removed and added again by hand is no longer the file's.
      await put(store, inventoryOf(cluster('enrolled')), unasked, { remove: ['b'] });
      await put(store, inventoryOf(cluster('enrolled'), cluster('b')));
      expect(await apply(store, { inventory: inventoryOf() }, { prune: true })).toEqual([]);
    }));

  test('an apply refuses a renamed cluster while the old name still has the same storage', () =>
    withStore(async (store) => {
      await apply(store, { inventory: inventoryOf(cluster('a')) });
      const renamed = { inventory: inventoryOf(cluster('b', 'prod', 'local:///data/a')) };
      await expect(apply(store, renamed)).rejects.toThrow(/clusters.b.members.n1.source: .*a\/n1/);
      expect(await apply(store, renamed, { prune: true })).toEqual([
        'create cluster b',
        'delete cluster a',
      ]);
    }));

  test('an apply refuses a section without a value, and prunes all clusters only if told to allow that', () =>
    withStore(async (store) => {
      await apply(store, { inventory: inventoryOf(cluster('a')), freezes: { sale } });
      await expect(apply(store, 'schedules:\nfreezes:\n', { prune: true })).rejects.toThrow(
        /^line 1, .*schedules: has no value.*\n.*line 2, .*freezes: has no value/,
      );
      const empty = { inventory: inventoryOf(), freezes: {} };
      await expect(apply(store, empty, { prune: true, dryRun: true })).rejects.toThrow(
        'inventory.clusters: it is empty, so --prune would delete a.',
      );
      expect(await apply(store, empty, { prune: true, allowEmpty: true })).toContain(
        'delete cluster a',
      );
    }));

  test('an apply refuses to rename a cluster that a person has frozen by name', () =>
    withStore(async (store) => {
      await apply(store, { inventory: inventoryOf(cluster('a')) });
      await freezesOf(store).create({ cluster: 'a', reason: 'an incident' });
      const renamed = { inventory: inventoryOf(cluster('b', 'prod', 'local:///data/a')) };
      await expect(apply(store, renamed, { prune: true, dryRun: true })).rejects.toThrow(
        /take a out of a freeze .*an incident/,
      );
    }));

  test('an apply does not lift, replace or narrow a freeze that a person has created', () =>
    withStore(async (store) => {
      await apply(store, { inventory: inventoryOf(cluster('a')), freezes: { sale } });
      const incident = { labels: { env: 'prod' }, reason: 'an incident' };
      const { freeze } = await freezesOf(store).create({ name: 'incident', ...incident });
      expect(await apply(store, { freezes: { sale, incident } })).toEqual([]);
      const shorter = { freezes: { incident: { ...incident, until: '2999-01-01' } } };
      await expect(apply(store, shorter)).rejects.toThrow(
        'a different freeze has the name incident',
      );
      const relabelled = { inventory: inventoryOf(cluster('a', 'staging')) };
      await expect(apply(store, relabelled)).rejects.toThrow(
        /take a out of a freeze .*an incident/,
      );
      expect(await apply(store, { freezes: {} })).toEqual([
        expect.stringContaining('freeze sale is no longer'),
      ]);
      await freezesOf(store).lift(freeze.id);
      expect(await apply(store, relabelled, { dryRun: true })).toContainEqual(
        expect.stringContaining('a sale'),
      );
      await freezesOf(store).create({ name: 'incident', ...incident });
      expect(await apply(store, 'freezes: {}', { prune: true })).toEqual(['delete freeze sale']);
      expect(await reasonsOf(store)).toEqual(['an incident']);
    }));

  test('an apply ignores a freeze whose dates have passed, and lifts one whose end it moves to the past', () =>
    withStore(async (store) => {
      const ignored = 'freeze old is ignored, because its dates have passed';
      const old = { cluster: 'gone', from: '2020-01-01', until: '2020-01-02', reason: 'x' };
      expect(await apply(store, { freezes: { old } })).toEqual([ignored]);
      await apply(store, { freezes: { old: { from: old.from, reason: 'x' } } });
      expect(await apply(store, { freezes: { old: { from: '2020-02-02', reason: 'x' } } })).toEqual(
        [],
      );
      expect(await apply(store, { freezes: { old } })).toEqual(['delete freeze old', ignored]);
      expect(await reasonsOf(store)).toEqual([]);
    }));

  test('an apply that fails halfway reports its progress, keeps clusters frozen, and can be repeated', () =>
    withStore(async (store) => {
      await apply(store, { freezes: { all: { reason: 'first' } } });
      const file = { inventory: inventoryOf(cluster('a')), freezes: { all: { reason: 'second' } } };
      const answers = [true, false];
      await expect(
        apply(store, file, { isAlone: async () => answers.shift() === true }),
      ).rejects.toMatchObject({
        code: 'apply.failed',
        details: { done: 'update freeze all', step: 'create cluster a' },
      });
      expect([(await reasonsOf(store)).toSorted(), await namesOf(store)]).toEqual([
        ['first', 'second'],
        [],
      ]);
      expect(await apply(store, file)).toEqual(['create cluster a', 'delete freeze all']);
      expect(await reasonsOf(store)).toEqual(['second']);
    }));
});

test('storing an outdated inventory is refused until the request names each cluster that it removes or unfreezes [OPS-26]', () =>
  withStore(async (store) => {
    await put(store, inventoryOf(cluster('a'), cluster('b'), cluster('c', 'test')));
    await freezesOf(store).create({ labels: { env: 'prod' }, reason: 'an incident' });
    const old = (named: Partial<Losses>) =>
      put(store, inventoryOf(cluster('a', 'x')), unasked, named);
    await expect(old({})).rejects.toThrow(/without --remove b,c --unfreeze a,b: .*an incident/);
    await expect(old({ remove: ['*'], unfreeze: ['b'] })).rejects.toThrow('without --unfreeze a:');
    await expect(old({ remove: ['b'], unfreeze: ['*'] })).rejects.toThrow('without --remove c:');
    expect(await namesOf(store)).toEqual(['a', 'b', 'c']);
    await old({ remove: ['b', 'c'], unfreeze: ['a', 'b'] });
    expect(await namesOf(store)).toEqual(['a']);
  }));

describe('a freeze with a name [OPS-21]', () => {
  test('repeated or concurrent requests for a named freeze return the same freeze until it is lifted', () =>
    withStore(async (store) => {
      const create = async (reason = 'a holiday') =>
        (await freezesOf(store).create({ name: 'holiday', reason })).freeze.id;
      const [id, ...others] = await Promise.all([create(), create(), create()]);
      const lines = await linesOf(store);
      expect([...others, await create(), await linesOf(store)]).toEqual([id, id, id, lines]);
      await expect(create('another')).rejects.toThrow(`(freeze ${id})`);
      await freezesOf(store).lift(id);
      expect(await create('another')).not.toBe(id);
      expect(await reasonsOf(store)).toEqual(['another']);
    }));
});

describe('an inventory file with a member’s old source [OPS-26]', () => {
  const [old, moved] = [
    inventoryOf(cluster('a')),
    inventoryOf(cluster('a', 'prod', 'sqlite:///new')),
  ];
  const { log: oldLog } = families.expand('local:///data/a');
  const { log: newLog } = families.expand('sqlite:///new');

  function machine(uri: string | null, phase: HostedReplica['phase'] = null): AskMachines {
    const uris = families.expand(uri ?? 'local:///none');
    const replica = { cluster: 'a', member: 'n1' };
    const hosted = {
      replica,
      primary: { log: uris.log, parkedTag: null },
      uris,
      phase,
      migrationId: null,
      problem: null,
    };
    return async () => [{ host: 'm1', answer: uri === null ? [] : [hosted], problem: null }];
  }

  async function afterRun(store: ControlStore, subject = 'cluster/a'): Promise<void> {
    await put(store, moved);
    await store.audit.append({
      id: '1',
      subject,
      action: 'start',
      by: 'ann',
      reason: '',
      digests: [],
    });
  }

  test.for([
    ['reports the new storage', machine('sqlite:///new'), newLog, true],
    [
      'reports a third location',
      machine('sqlite:///third'),
      families.expand('sqlite:///third').log,
      true,
    ],
    ['is still migrating it', machine('local:///data/a', 'copy'), newLog, true],
    ['does not answer', unasked, newLog, true],
    ['has gone back to that source', machine('local:///data/a'), oldLog, false],
    ['has no record of it', machine(null), oldLog, false],
  ] as const)('a stale source is resolved when the machine %s', ([, ask, source, isKept]) =>
    withStore(async (store) => {
      await afterRun(store);
      const done = await put(store, old, ask);
      expect([await sourceOf(store), 'kept' in done]).toEqual([source, isKept]);
    }),
  );

  test('an apply of a file with a migrated member’s old source keeps the new source, and reports that', () =>
    withStore(async (store) => {
      await apply(store, { inventory: old });
      await afterRun(store, 'replica/a/n1');
      expect(await apply(store, { inventory: old }, { ask: machine('sqlite:///new') })).toEqual([
        expect.stringContaining(`a/n1 keeps the source ${newLog}`),
      ]);
    }));

  test('a member’s source is stored as given if its cluster has had no run or its machine has changed', () =>
    withStore(async (store) => {
      await put(store, moved);
      await put(store, old);
      expect(await sourceOf(store)).toBe(oldLog);
      await afterRun(store);
      await put(store, JSON.parse(JSON.stringify(old).replace('m1', 'm2')));
      expect(await sourceOf(store)).toBe(oldLog);
    }));

  test('storing an inventory does not undo a source that changed while the machines were queried', () =>
    withStore(async (store) => {
      await afterRun(store);
      const later = parseInventory(families, JSON.stringify(moved).replace('/new', '/newer'), 'f');
      await put(store, old, async (hosts) => {
        await store.inventories.put(later, 'bob');
        return unasked(hosts);
      });
      expect(await sourceOf(store)).toBe(families.expand('sqlite:///newer').log);
    }));
});
