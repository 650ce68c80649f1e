/** The decisions about a served replica's mirror. stories.ts explains the tables. */
import { statSync } from 'node:fs';

import { expect } from 'vitest';

import {
  all,
  fails,
  fences,
  hasFile,
  hidesTarget,
  journals,
  keepsBoth,
  leaves,
  runsOn,
  records,
  recordsNothing,
  refuses,
  stating,
  succeeds,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { liveStories } from './live-events.ts';
import { LiveMachine } from './live-machine.ts';

const stories = liveStories({});
const doesNothing = all(succeeds, touchesNothing, recordsNothing);
const isDual = records({ mirror: { stage: 'dual' }, former: null });
const cutOver = 'dual write, prove, cut over';
const differs = 'target is named, the copy will differ, bootstrap fails';

stories('a mirror takes only free paths, and joins only if it reads back equal [BOOT-1] [EQ-2]', {
  bootstrap: refuses('record.conflict', 'no mirror'),
  'record is deleted, target is named': refuses('record.missing'),
  'source is named': refuses('uri.invalid'),
  'target is named in both stores': refuses('uri.invalid'),
  'target starts empty, target is named': refuses('instance.not-empty'),
  'target gets a foreign fence, target is named': refuses('fence.unexpected'),
  'target is named, prove': refuses('record.conflict', 'no mirror in dual write'),
  'target is named, the copy will differ, bootstrap': keepsBoth('state.different'),
  [`${differs}, bootstrap`]: keepsBoth('state.different'),
  [`${differs}, the copy will stay, node writes, node takes a snapshot, bootstrap, prove`]: isDual,
  [`${differs}, target is unreadable, bootstrap`]: refuses('data.corrupt'),
  [`${differs}, source is deleted, drop`]: refuses('replica.storage-lost'),
  [`${differs}, drop`]: [journals({ event: 'mirror-deleted' }), leaves('old')],
  'target is named, bootstrap under a snapshot, prove': isDual,
  'target is named, bootstrap under a rewritten snapshot, prove': isDual,
  'target is named, bootstrap under a new leader, prove': isDual,
  'source links live data, dual write, prove': [
    isDual,
    ({ machine }) => expect(statSync(`${machine.root}/live`).nlink).toBe(1),
  ],
  'dual write, target links live data, prove': [
    isDual,
    ({ machine }) => expect(statSync(`${machine.root}/live`).nlink).toBe(1),
  ],
  'source is private, target is named, bootstrap': hidesTarget,
  'dual write, dual write': doesNothing,
  'dual write, source is named': refuses('record.conflict', 'already its mirror'),
  'dual write, target is detached, target is named': refuses('record.conflict', 'drop it first'),
});

const holdsProof: Check = ({ machine: m }) =>
  expect(m instanceof LiveMachine && m.record && m.served.mirror.holdsProof(m.record)).toBe(true);

function serves(side: 'source' | 'target'): Check {
  return stating(`serves the ${side}`, ({ machine: m }) =>
    expect(m instanceof LiveMachine && m.served.mirror.sides.primary.uris.log).toBe(m[side].log),
  );
}

stories('a cutover needs a proof that still holds [EQ-3] [EQ-5] [CUT-11]', {
  'dual write, prove': [
    doesNothing,
    holdsProof,
    hasFile('../state/replicas/c1/m1/side-files.json', null),
  ],
  'dual write, target is altered, prove': refuses('state.different', 'report: '),
  'dual write, target is deleted, prove': refuses('state.different', 'has lost data'),
  'dual write, target rots, prove': refuses('data.corrupt'),
  'dual write, source rots, prove': refuses('replica.storage-lost'),
  'dual write, source loses its snapshot, prove': refuses('replica.storage-lost'),
  'dual write, source gets a foreign snapshot, prove': refuses('snapshot.kept-elsewhere'),
  'dual write, cut over': refuses('proof.stale'),
  'dual write, prove, cut over to another digest': refuses('proof.stale'),
  'dual write, prove, generation rises, cut over': refuses('proof.stale'),
  'dual write, prove, target is deleted, cut over': refuses('proof.stale', 'invalid'),
  'dual write, prove, target is written, cut over': refuses('pair.diverged'),
  'dual write, prove, node takes a snapshot, target gets another snapshot, cut over': refuses(
    'proof.stale',
    'newest snapshot',
  ),
  'dual write, prove, node writes, node takes a snapshot, cut over': runsOn('target'),
  [`${cutOver}, node drops entries without a snapshot, prove, cut over`]: runsOn('source'),
  'at validate, prove': refuses('record.conflict', 'no migration may own it'),
  'at validate, drop': refuses('record.conflict', 'no migration may own it'),
  'dual write, prove, a new leader rewrites the log, the mirror gets other entries, cut over':
    refuses('pair.diverged'),
  'dual write, prove, record changes during the cutover, cut over': [
    runsOn('target'),
    serves('target'),
  ],
  'dual write, prove, generation rises during the cutover, cut over': [
    fails('proof.stale'),
    serves('source'),
  ],
});

const detached = 'dual write, target is detached';

stories('a side is given up only if the other has everything [CUT-8] [CUT-11] [CUT-13] [CUT-18]', {
  park: doesNothing,
  drop: doesNothing,
  'dual write, drop': [
    records({ mirror: null, former: null }),
    leaves('old'),
    hasFile('new/raft/log', null),
  ],
  'dual write, retire': refuses('record.conflict', 'not been cut over'),
  'dual write, retire fails, prove': isDual,
  'dual write, source rots, drop': refuses('replica.storage-lost'),
  'dual write, source loses a snapshot file, drop': refuses('replica.storage-lost'),
  'dual write, target is unmounted, drop': journals({ event: 'mirror-missing' }),
  'dual write, target is emptied, drop': journals({ event: 'mirror-missing' }),
  [`${detached}, drop`]: [succeeds, leaves('old')],
  [`${detached}, source rots, drop`]: refuses('replica.storage-lost'),
  [`${detached}, target gets an unlisted file, drop`]: refuses('mirror.only-copy'),
  [`${detached}, target is unreadable, drop`]: [succeeds, leaves('old')],
  [`${detached}, source loses a snapshot file, host restarts, target is unreadable, drop`]:
    refuses('mirror.only-copy'),
  [`${detached}, source loses a snapshot file, host restarts, target loses its snapshot, drop`]:
    refuses('mirror.only-copy'),
  [`${detached}, source loses a snapshot file, host restarts, target loses a snapshot file, drop`]:
    [succeeds, leaves('old')],
  [`${detached}, source loses a snapshot file, host restarts, target is deleted, drop`]: records({
    former: null,
  }),
  [`${cutOver}, delete`]: [
    journals({ event: 'mirror-deleted' }),
    leaves('new'),
    fences('source', 'deleted'),
  ],
  [`${cutOver}, source is detached, source gets an unlisted file, delete`]: [
    journals({ event: 'mirror-retired' }),
    leaves('old:retired', 'new'),
  ],
  [`${cutOver}, retire, source is cleared of fences`]: refuses('fence.needed', 'exists'),
  [`${cutOver}, target rots, delete`]: refuses('replica.storage-lost'),
  [`${cutOver}, target loses its stamp, retire`]: refuses('replica.storage-lost'),
  [`${cutOver}, source is held open, retire`]: refuses('instance.locked'),
  [`${cutOver}, source gets a foreign snapshot, retire`]: refuses('snapshot.kept-elsewhere'),
  [`${cutOver}, source is unmounted, retire`]: refuses('mirror.location-missing'),
  [`${cutOver}, source is unmounted, source gets empty directories, drop`]:
    refuses('mirror.location-missing'),
  [`${cutOver}, source is unmounted, drop as lost`]: [
    journals({ event: 'mirror-missing', lost: true }),
    hasFile('old/raft', null),
  ],
  [`${cutOver}, source is detached, source loses a snapshot file, target loses a snapshot file, host restarts, delete`]:
    leaves('old:retired', 'new'),
  [`${cutOver}, source is detached, delete`]: leaves('new'),
});

const deleting = `${cutOver}, a deletion is interrupted`;

stories('an interrupted deletion is checked again [CUT-13] [CUT-18]', {
  [`${deleting}, host restarts`]: [records({ former: null }), leaves('new')],
  [`${deleting}, target rots, host restarts`]: leaves('old:retired', 'new'),
  [`${deleting}, source gets an unlisted file, host restarts`]: leaves('old:retired', 'new'),
  [`${deleting}, source is unreadable, target loses a snapshot file, host restarts`]: leaves(
    'old:retired',
    'new',
  ),
  [`${deleting}, source is unmounted, host restarts`]: [
    records({ former: { next: 'delete' } }),
    hasFile('old/raft', null),
  ],
  [`${deleting}, source is deleted, host restarts`]: [
    journals({ event: 'mirror-missing' }),
    fences('source', 'nothing'),
  ],
  [`${deleting}, host restarts, source is cleared of fences`]: [
    succeeds,
    hasFile('old/raft/log', null),
  ],
  [`${deleting}, host restarts, journal is deleted, source is cleared of fences`]: refuses(
    'fence.needed',
    'no journal',
  ),
  [`${deleting}, host restarts, source is named, bootstrap`]: isDual,
  'dual write, a deletion is interrupted, target gets an unlisted file, host restarts': [
    records({ former: { next: 'keep' } }),
    leaves('old', 'new'),
  ],
  [`${deleting}, source has no room until it is deleted, host restarts`]: [
    records({ former: null }),
    fences('source', 'deleted'),
  ],
  [`${deleting}, source is unmounted, host restarts, source is mounted, target rots, source is named`]:
    refuses('replica.storage-lost'),
});

const down = 'dual write, host stops';

stories('only a side that has every acknowledged write is promoted [DUAL-5] [CUT-2] [CUT-5]', {
  [`${down}, promote the mirror`]: runsOn('target', {
    former: { next: 'keep', wasPrimary: true, alarm: 'primary lost' },
  }),
  [`${down}, promote the primary`]: [
    runsOn('source'),
    ({ machine }) => expect(machine.record?.former).not.toHaveProperty('alarm'),
  ],
  [`${down}, target loses its stamp, promote the mirror`]: refuses(
    'promotion.refused',
    'it has none',
  ),
  [`${down}, target gets a foreign stamp, promote the mirror`]: refuses(
    'promotion.refused',
    'that of c1/m2',
  ),
  [`${down}, generation rises, promote the mirror`]: refuses('promotion.refused', 'its stamp'),
  [`${down}, target gets a newer stamp, promote the mirror`]: refuses('record.stamp-newer'),
  [`${down}, record is deleted, promote the mirror`]: refuses('promotion.refused', 'no record'),
  [`${down}, watermark is deleted, target gets a gap, promote the mirror`]:
    keepsBoth('state.unsound'),
  'dual write, node writes, host stops, target loses an entry, promote the mirror':
    keepsBoth('pair.below-watermark'),
  [`${down}, source is written, promote the mirror`]: keepsBoth('promotion.older-side', '1..12'),
  [`${down}, target is written, promote the primary`]: keepsBoth('promotion.older-side'),
  [`${down}, target is written, promote the mirror`]: runsOn('target'),
  [`${down}, source is cut by a new leader, promote the mirror`]: keepsBoth('promotion.older-side'),
  [`${down}, source is written, source is unreadable, promote the mirror`]: runsOn('target'),
  [`${down}, source is written, promote the mirror at a loss`]: journals({
    accepted: expect.stringContaining('the primary was newer'),
  }),
  [`${detached}, host stops, promote the mirror`]: refuses('promotion.refused', 'no mirror'),
  [`${differs}, host stops, promote the mirror`]: refuses(
    'promotion.refused',
    'still being created',
  ),
  'at soak, promote the mirror': runsOn('source', { lease: 2, lastEnded: { result: 'abandoned' } }),
  'at soak, its rollback promotes the mirror': keepsBoth('promotion.refused'),
  'at soak, rollback, its rollback promotes the primary': keepsBoth('promotion.refused'),
  'at soak, rollback, source rots, its rollback promotes the mirror': keepsBoth('data.corrupt'),
  'at soak, rollback, at rollback-swap, its rollback promotes the mirror': runsOn('source', {
    lease: 1,
  }),
  [`${down}, record changes during the promotion, promote the mirror`]: keepsBoth(
    'promotion.refused',
    'meanwhile',
  ),
});

const service = liveStories({ from: 'boltdb', to: 'wal' });
const carried = `${cutOver}, source writes id, prove`;
const conflicting = `${carried}, source rewrites id, target rewrites id`;

function hidesId(side: 'source' | 'target'): Check {
  return stating(`hides it on the ${side} too`, ({ machine }) =>
    expect(statSync(`${machine.locate(side)}/id`).mode & 0o777).toBe(0o600),
  );
}

function bothHave(text: string | null): Check {
  return all(succeeds, hasFile('old/raft/id', text), hasFile('new/raft/id', text));
}

service('the newer version of a side file is carried, and none is lost [CUT-23]', {
  'source writes id, dual write': bothHave('of the source'),
  [`${carried}, source rewrites id, host restarts`]: bothHave('new on the source'),
  [`${carried}, target rewrites id, host restarts`]: bothHave('new on the target'),
  [`${carried}, source rewrites id, prove, source writes id, prove`]: bothHave('of the source'),
  [`${carried}, source rewrites id, target removes id, prove`]: hasFile(
    '../state/replicas/c1/m1/replaced-files/id',
    'of the source',
  ),
  [`${carried}, target removes id, prove`]: bothHave('of the source'),
  [`${carried}, source removes id, prove`]: [
    bothHave(null),
    hasFile('../state/replicas/c1/m1/replaced-files/id', 'of the source'),
  ],
  [`${cutOver}, target writes id, prove, target removes id, prove`]: bothHave(null),
  [`${conflicting}, prove`]: refuses('mirror.file-conflict'),
  [`${conflicting}, host restarts, delete`]: refuses('mirror.file-conflict'),
  [`${conflicting}, source removes id, prove`]: bothHave('new on the target'),
  [`${carried}, ledger is deleted, source rewrites id, prove`]: refuses('mirror.file-conflict'),
  [`${carried}, cut over, target rewrites id, drop`]: [
    hasFile('old/raft/id', 'new on the target'),
    hasFile('new/raft', 'fence'),
  ],
  [`${carried}, source is detached, source rewrites id, drop`]: bothHave('new on the source'),
  'dual write, target writes id, prove, target is deleted, drop': [
    succeeds,
    hasFile('old/raft/id', 'of the target'),
  ],
  'target is named, target writes id, bootstrap': refuses('mirror.file-in-the-way'),
  'target is named, target writes id, drop': refuses('mirror.file-in-the-way'),
  [`source writes id, ${differs}, source rewrites id, host restarts, drop`]: [
    succeeds,
    leaves('old'),
  ],
  [`source writes id, ${differs}, ledger is deleted, drop`]: [succeeds, leaves('old')],
  'dual write, source writes id, source hides id, prove': hidesId('target'),
  'dual write, target writes id, target hides id, prove': hidesId('source'),
  [`${carried}, target writes another file, prove, source rewrites id, prove`]:
    bothHave('new on the source'),
});

const guarded = `${carried}, a deletion is interrupted, host restarts`;

service('a stray file stops each step, and a finalized source is guarded [CUT-7] [CUT-23]', {
  'source gets a stray file, target is named': refuses('instance.stray-file'),
  'dual write, source gets a stray file, prove': refuses('instance.stray-file'),
  'dual write, prove, source gets peers.json, cut over': refuses('instance.stray-file'),
  'dual write, target gets a stray file, drop': refuses('instance.stray-file'),
  [`${cutOver}, target gets a stray file, prove, cut over`]: runsOn('source'),
  'at soak, source gets a stray file, finalize': refuses('instance.stray-file'),
  [guarded]: [
    bothHave('of the source'),
    fences('source', 'deleted'),
    hasFile('old/raft/raft.db', 'Do not remove'),
    leaves('old', 'new'),
  ],
  [`${guarded}, source is named`]: refuses('mirror.file-in-the-way'),
  [`${guarded}, source is cleared of fences`]: refuses('fence.needed', 'its guards'),
  [`${guarded}, source removes id, source is named, bootstrap`]: bothHave('of the source'),
  [`${deleting}, ledger is deleted, host restarts`]: hasFile('old/raft/wal', 'Do not remove'),
  [`${deleting}, source is emptied, host restarts`]: hasFile('old/raft/wal', 'Do not remove'),
  [`${deleting}, source gets a stray file, host restarts`]: leaves('old', 'old:retired', 'new'),
  [`${carried}, a deletion is interrupted, source is emptied, host restarts`]: [
    hasFile('old/raft', 'fence'),
    hasFile('new/raft/id'),
  ],
});

liveStories({ from: 'boltdb', to: 'local' })(
  'a family without files keeps side files in its state [CUT-23]',
  {
    [`${cutOver}, source writes id, prove, ledger is deleted, source rewrites id, prove`]: [
      succeeds,
      hasFile('old/raft/id', 'new on the source'),
    ],
  },
);
