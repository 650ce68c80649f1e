/** What happens to a served replica in the stories of stories.ts. */
import { chmodSync, cpSync, linkSync, mkdirSync } from 'node:fs';

import { expect } from 'vitest';

import { requireHostedSnapshots } from '../../activities/steps/live/storage-host-calls.ts';
import type { Phase } from '../../core/phases.ts';
import { promoteSide } from '../../host/mirror/promote-side.ts';
import { discardFences } from '../../storage/binding/fences/discard-fence.ts';
import { beginStep } from '../../storage/binding/migration/step-guard.ts';
import { appendOf, snapshotOf } from '../../storage/testing/conformance-env.ts';
import type { ModelMutation } from '../../storage/testing/state-model.ts';
import { holdOpen } from '../host/support/hold-open.ts';
import { beforeOpening, events, failWrites, fileOf, ofSides, put, remove } from './events.ts';
import { LiveMachine } from './live-machine.ts';
import type { Setting } from './machine.ts';
import { storiesOn, type Events } from './stories.ts';

function snapshotAt(index: bigint, label: string, content = label): ModelMutation {
  const [{ meta }, { files }] = [snapshotOf(index, label), snapshotOf(index, content)];
  return { snapshot: { files, meta: { ...meta, lastIncludedTerm: 2n } } };
}

async function promote(m: LiveMachine, side: 'primary' | 'mirror', phase?: Phase): Promise<void> {
  await m.stop();
  const claim = phase && { migrationId: 'm1', phase, token: { ...m.nextToken(), attempt: 1 } };
  if (claim) await beginStep(m.store, claim);
  await promoteSide(m.options, { side, by: 'operator', reason: 'a test', ...(claim && { claim }) });
}

function leaveFree(m: LiveMachine, freeBytes: number, unusedBytes = freeBytes): void {
  Object.assign(m.files, { diskSpace: async () => ({ freeBytes, unusedBytes }) });
}

/** Leaves what a storage host leaves that is killed once it has recorded a deletion. */
async function interruptDeletion(m: LiveMachine): Promise<void> {
  await m.stop();
  const { record } = m;
  const { ref, wasPrimary } = record?.mirror ?? {};
  const former = { ref, wasPrimary, tag: 'g9', next: 'delete', why: 'dropped' };
  put(m.store.directory.record, JSON.stringify({ ...record, mirror: null, former }));
}

/** Bootstraps the mirror, while the node writes once between the copy and the catch-up. */
function onceDuringCopy(m: LiveMachine, write: ModelMutation): Promise<void> {
  let pending: ModelMutation | null = write;
  m.beforeReadBack = async () => {
    const writes = pending === null ? [] : [pending];
    pending = null;
    await m.writeAsNode(() => writes);
  };
  return m.served.mirror.bootstrap();
}

const liveEvents: Events<LiveMachine> = {
  ...ofSides<LiveMachine>({
    'is detached': async (m, side) => {
      await m.stop();
      await events[`${side} is unmounted`]?.(m);
      await m.restart();
      await events[`${side} is mounted`]?.(m);
    },
    'writes id': (m, side) => put(`${m.locate(side)}/id`, `of the ${side}`),
    'rewrites id': (m, side) => put(`${m.locate(side)}/id`, `new on the ${side}`),
    'writes another file': (m, side) => put(`${m.locate(side)}/another`),
    'removes id': (m, side) => remove(`${m.locate(side)}/id`),
    'hides id': (m, side) => chmodSync(`${m.locate(side)}/id`, 0o600),
    'is held open': (m, side) => holdOpen(fileOf(m, side, /log_meta$/), 'r'),
    'gets empty directories': (m, side) =>
      m.paths(side).forEach((path) => mkdirSync(path, { recursive: true })),
    'gets a foreign snapshot': (m, side) => {
      const snapshot = fileOf(m, side, /snapshot_\d+$/);
      cpSync(snapshot, snapshot.replace(/4$/, '8'), { recursive: true });
    },
    'gets another snapshot': (m, side) => m.write(side, () => [snapshotAt(6n, 'other')]),
    'links live data': (m, side) => {
      linkSync(fileOf(m, side, /\/data$/), `${m.root}/live`);
      return holdOpen(`${m.root}/live`, 'r+');
    },
    'is cleared of fences': (m, side) => discardFences({ ...m.options, uris: m[side] }),
    'is named': (m, side) => m.served.mirror.begin(m[side]),
    'is named in both stores': (m, side) =>
      m.served.mirror.begin({
        ...m[side],
        meta: `local-mixed://merged_path=${m.root}/a&&single_path=${m.root}/b`,
        groupId: 'g_0',
      }),
  }),
  bootstrap: (m) => m.served.mirror.bootstrap(),
  'bootstrap under a snapshot': (m) => onceDuringCopy(m, snapshotAt(6n, 'six')),
  'bootstrap under a rewritten snapshot': (m) => onceDuringCopy(m, snapshotAt(4n, 'four', 'FOUR')),
  'bootstrap under a new leader': (m) =>
    onceDuringCopy(m, { meta: { term: 3n }, truncate: { lastKept: 5n }, ...appendOf(5n, 2, 3n) }),
  'the copy will differ': (m) => (m.beforeReadBack = () => events['target is altered']?.(m)),
  'the copy will stay': (m) => (m.beforeReadBack = () => {}),
  'dual write': async (m) => {
    await m.served.mirror.begin(m.target);
    await m.served.mirror.bootstrap();
  },
  prove: (m) => m.served.mirror.prove(),
  'cut over': (m) => m.served.mirror.cutOver(),
  'cut over to another digest': (m) => m.served.mirror.cutOver('0'.repeat(64)),
  park: (m) => m.served.mirror.finalize({ deletes: false, parks: true }),
  retire: (m) => m.served.mirror.finalize({ deletes: false }),
  delete: (m) => m.served.mirror.finalize({ deletes: true }),
  drop: (m) => m.served.mirror.drop(),
  'drop as lost': (m) => m.served.mirror.drop(undefined, { lost: true }),
  'promote the mirror': (m) => promote(m, 'mirror'),
  'promote the mirror at a loss': async (m) => {
    await m.stop();
    await promoteSide(m.options, {
      side: 'mirror',
      by: 'operator',
      reason: 'a test',
      acceptsLoss: true,
    });
  },
  'promote the primary': (m) => promote(m, 'primary'),
  'its rollback promotes the mirror': (m) => promote(m, 'mirror', m.record?.migration?.phase),
  'its rollback promotes the primary': (m) => promote(m, 'primary', m.record?.migration?.phase),
  'a deletion is interrupted': interruptDeletion,
  'a new leader rewrites the log': (m) =>
    m.writeAsNode(() => [
      { meta: { term: 4n }, truncate: { lastKept: 5n }, ...appendOf(5n, 4, 4n) },
    ]),
  'the mirror gets other entries': (m) =>
    m.write('target', () => [
      { truncate: { lastKept: 5n }, ...appendOf(5n, 1, 3n) },
      appendOf(6n, 3, 4n),
    ]),
  'record changes during the cutover': (m) =>
    beforeOpening(m, /generation\.json\.tmp$/, () =>
      put(m.store.directory.record, JSON.stringify(m.record)),
    ),
  'generation rises during the cutover': (m) =>
    beforeOpening(m, /generation\.json\.tmp$/, () =>
      put(m.store.directory.record, JSON.stringify({ ...m.record, generation: 9 })),
    ),
  'record changes during the promotion': (m) =>
    beforeOpening(m, /log_meta$/, () =>
      put(m.store.directory.record, JSON.stringify({ ...m.record, revision: 99 })),
    ),
  'host stops': (m) => m.stop(),
  'host restarts': (m) => m.restart(),
  'node writes': (m) => m.writeAsNode((last) => [appendOf(last, 8, 2n)]),
  'node takes a snapshot': (m) => m.writeAsNode(() => [snapshotAt(6n, 'six')]),
  'node drops entries without a snapshot': (m) =>
    m.writeAsNode(() => [{ truncate: { firstKept: 8n } }]),
  'generation rises': ({ store, record }) =>
    put(store.directory.record, JSON.stringify({ ...record, generation: 9 })),
  'record is deleted': ({ store }) => remove(store.directory.record),
  'journal is deleted': ({ store }) => remove(store.directory.journal),
  'watermark is deleted': ({ store }) => remove(store.directory.watermark),
  'ledger is deleted': ({ store }) => remove(`${store.directory.root}/side-files.json`),
  'an hour passes': ({ world }) => (world.nowMs = Date.now() + 3_600_000),
  plan: (m) => requireHostedSnapshots(m.context, m.input),
  'two devices': (m) => {
    const { stat } = { ...m.files };
    m.files.stat = async (path) => {
      const found = await stat(path);
      return found && path.startsWith(m.disk('source')) && path.endsWith('/raft')
        ? { ...found, device: 0n }
        : found;
    };
  },
  'disk is full': (m) => leaveFree(m, 0),
  'only root has room': (m) => leaveFree(m, 0, 1e9),
  'a write finds no space': async (m) => {
    failWrites(m, /\/new\//, 'ENOSPC');
    await expect(m.writeAsNode(() => [{ meta: { term: 9n } }])).rejects.toThrow('ENOSPC');
  },
};

export function liveStories(setting: Setting): ReturnType<typeof storiesOn> {
  return storiesOn((root) => new LiveMachine(root, { mode: 'live', ...setting }), {
    ...events,
    ...liveEvents,
  });
}
