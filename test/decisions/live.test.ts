/** The decisions of the steps of a live migration. stories.ts explains the tables. */

import { expect } from 'vitest';

import { writesOf } from '../../activities/steps/live/host-reports.ts';
import {
  all,
  asks,
  fails,
  goesTo,
  hasFile,
  keepsBoth,
  leaves,
  records,
  recordsNothing,
  refuses,
  rejects,
  runsOn,
  stating,
  succeeds,
  tellsHook,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { liveStories } from './live-events.ts';

const stories = liveStories({});
const doesNothing = all(succeeds, touchesNothing, recordsNothing);
const isDual = records({ mirror: { stage: 'dual' }, former: null });
const cutOver = 'dual write, prove, cut over';
const detached = 'dual write, target is detached';

stories('a live migration begins only on a replica that it can copy whole [ROLL-2]', {
  plan: doesNothing,
  'dual write, plan': doesNothing,
  'source gets a foreign snapshot, plan': refuses('snapshot.kept-elsewhere'),
  'node drops entries without a snapshot, plan': refuses('snapshot.kept-elsewhere'),
  'host stops, source is unreadable, host restarts, plan': rejects('it refuses the replica'),
  [`${cutOver}, plan`]: rejects('is its mirror; "replica drop" removes it'),
  [`${detached}, plan`]: rejects('was detached'),
});

stories('the steps of a live migration follow what the storage host finds [DUAL-8] [EQ-5]', {
  'at mirror, mirror': goesTo('validate', { digestVersion: 2, heldMs: expect.any(Number) }),
  'at validate, target is altered, validate': [
    goesTo('discard'),
    records({ migration: { rollback: { by: 'quorumshift' } } }),
  ],
  'at validate, source gets a foreign snapshot, validate': goesTo('discard'),
  'at validate, source rots, validate': refuses('replica.storage-lost'),
  'at validate, target rots, validate': refuses('data.corrupt'),
  'at validate, target is detached, validate': goesTo('mirror'),
  'at validate, target is detached, validate, mirror': isDual,
  'at validate, validate, an hour passes, swap': [goesTo('probe'), runsOn('target')],
  'at validate, validate, host restarts, swap': [
    goesTo('validate', { reason: /no longer covers/ }),
    runsOn('source'),
  ],
  'at validate, validate, generation rises, swap': goesTo('validate'),
  'at validate, validate, target is written, swap': refuses('pair.diverged'),
  'at soak, source is altered, soak-validate': goesTo('soak', { reason: /metadata/ }),
  'at soak, target rots, soak-validate': fails('replica.storage-lost'),
  'at soak, finalize': [
    goesTo('ended', { source: 'deleted', reason: undefined, savedBytes: expect.any(Number) }),
    leaves('new'),
  ],
  'at soak, finalize, source is cleared of fences': refuses('fence.needed', 'was finalized'),
  'at soak, target is deleted, finalize': refuses('replica.storage-lost'),
  'at soak, finalize begins, target is unmounted, finalize': refuses('location.missing'),
  'at soak, finalize begins, probe is broken, finalize': [
    goesTo('ended', { source: /retired/, reason: /in doubt/ }),
    leaves('old:retired-m1', 'new'),
  ],
  'at soak, source is unmounted, finalize': asks('source-lost'),
  'at soak, source is unmounted, accept source-lost, finalize': goesTo('ended', {
    source: undefined,
    reason: /nothing was found/,
  }),
  'at validate, swap is killed, swap': [goesTo('probe'), runsOn('target')],
  'at validate, swap is killed, rollback': goesTo('rollback-validate'),
});

liveStories({ policy: { approval: 'manual', proofMaxAgeSeconds: 1800, deleteSource: false } })(
  'a live cutover follows its policy [EQ-3] [CUT-8]',
  {
    'at validate, swap': refuses('proof.stale'),
    'at validate, validate, an hour passes, swap': goesTo('validate'),
    'at validate, validate, approve, swap, rollback, rollback-swap': runsOn('source'),
    'at validate, validate, approve, finalize': leaves('old:retired-m1', 'new'),
  },
);

const copyingBack = 'at soak, rollback, source rots, rollback-validate';

stories('a live rollback keeps the target until the source is proven [CUT-11] [CUT-13]', {
  'at mirror, rollback, at ended': runsOn('source', { lastEnded: { result: 'rolled-back' } }),
  'at validate, validate, rollback, discard': [goesTo('probe-back'), leaves('old')],
  'at validate, rollback, target is unmounted, discard': asks('target-lost'),
  'at validate, rollback, target is unmounted, accept target-lost, discard': goesTo('probe-back', {
    dropped: undefined,
  }),
  'at soak, rollback, target rots, rollback-validate': refuses('replica.storage-lost'),
  'at soak, rollback, source is unmounted, rollback-validate': asks('source-lost'),
  'at soak, rollback, source is unmounted, accept source-lost, mirror': isDual,
  'at soak, rollback, probe is broken, probe-back': [
    refuses('hook.failed'),
    leaves('old', 'new:retired-m1'),
  ],
  'at soak, rollback, probe-back': [
    goesTo('ended', { dropped: /new/ }),
    runsOn('source', { former: null }),
    leaves('old'),
  ],
  [`${copyingBack}, source is unmounted, mirror`]: asks('source-lost'),
  [`${copyingBack}, mirror, source rots, validate`]: [
    goesTo('mirror'),
    leaves('old:retired-m1', 'new'),
  ],
  'at soak, rollback, discard, target is unmounted, accept target-lost, probe-back': [
    runsOn('source', { former: null }),
    hasFile('new/raft', null),
  ],
  [`${copyingBack}, hooks note their URIs, at ended`]: [
    runsOn('source', { lastEnded: { leftAside: [] } }),
    tellsHook('source'),
  ],
});

function warns(code: string | undefined, remedy = ''): Check {
  return stating(`warns of ${code ?? 'nothing'}`, async ({ machine: { context, record } }) => {
    const { writes } = record?.migration ? await writesOf(context, record.migration) : {};
    expect([writes?.code, writes?.remedy.slice(0, remedy.length) ?? '']).toEqual([code, remedy]);
  });
}

const full = 'at soak, two devices, disk is full';

stories('only an operator leaves a full target without a comparison [CUT-5] [SPACE-6]', {
  [`${full}, finalize`]: [
    refuses('replica.disk-full'),
    warns('replica.disk-full', 'return to the source'),
  ],
  [`${full}, automatic rollback, rollback-validate`]: refuses(
    'replica.disk-full',
    'only an operator',
  ),
  [`${full}, source is detached, rollback, rollback-validate`]: [
    refuses('replica.disk-full', 'out of date'),
    warns('disk.full', 'free some'),
  ],
  [`${full}, rollback, source rots, rollback-validate`]: keepsBoth(
    'replica.disk-full',
    'cannot take over',
  ),
  [`${full}, rollback, host stops, rollback-validate`]: refuses('host.unreachable'),
  [`${full}, rollback, at ended`]: [
    runsOn('source', { former: { next: 'keep' } }),
    leaves('old', 'new'),
  ],
  'at soak, two devices, only root has room, automatic rollback, rollback-validate': [
    runsOn('target'),
    warns(undefined),
  ],
  'at soak, two devices, only root has room, rollback, target takes no writes, rollback-swap':
    runsOn('source', { mirror: null }),
  'at soak, disk is full, rollback, rollback-validate': runsOn('target'),
  'at soak, disk is full, a write finds no space, rollback, rollback-validate': [
    refuses('replica.disk-full', 'same disk'),
    warns('disk.full'),
  ],
  'at soak, two devices, a write finds no space': warns(undefined),
});
