/** The decisions about a copy with writes of its own. stories.ts explains the tables. */
import { expect } from 'vitest';

import { events } from './events.ts';
import { liveStories } from './live-events.ts';
import { Machine } from './machine.ts';
import {
  asks,
  fails,
  fences,
  goesTo,
  holds,
  keepsBoth,
  leaves,
  records,
  refuses,
  runsOn,
  succeeds,
} from './outcomes.ts';
import { storiesOn } from './stories.ts';

const stories = storiesOn((root) => new Machine(root, {}), events);

// The copied state ends at index 9 in term 2. `is written` adds three entries of term 3.
const restored = 'at soak, source is restored over its fences';
const unfenced = 'at soak, source is unfenced by hand';
const further = 'source gets five entries at its paths';
const apart = 'source gets an entry of term 4 at its paths';
const diverged = `${restored}, ${apart}, target is written`;
const stopped = 'at soak, rollback, at rollback-fence, source is restored over its fences';

stories('a rollback returns to a restored source that has every write [CUT-26]', {
  [`${restored}, rollback, at ended`]: [holds('source', 9n), leaves('old', 'old:m1-found')],
  [`${restored}, ${further}, rollback, at ended`]: [
    holds('source', 14n),
    leaves('old', 'old:m1-source', 'new:m1-target'),
    records({ lastEnded: { leftAside: [{ tag: 'm1-source' }, { tag: 'm1-target' }] } }),
  ],
  [`${restored}, ${further}, target is written, rollback, at ended`]: holds('source', 14n),
  [`${stopped}, ${further}, rollback-fence is killed, at ended`]: holds('source', 14n),
  [`${stopped}, ${further}, target rots, accept target-lost, at ended`]: holds('source', 14n),
  'at soak, source loses an entry, target takes a snapshot, rollback, at ended': holds(
    'source',
    9n,
  ),
  [`${stopped}, target is written, at ended`]: holds('source', 12n),
  [`${stopped}, target is cut by a new leader, at ended`]: holds('source', 6n),
  [`${unfenced}, source is written, target is written, rollback, at ended`]: holds('source', 12n),
});

stories('a rollback asks if each copy has writes of its own [CUT-26]', {
  [`${diverged}, rollback, rollback-stop`]: asks(
    'source-lost target-lost',
    'entries 1..10 (last term 4)',
  ),
  [`${unfenced}, ${apart}, target is written, rollback, rollback-stop`]: asks(
    'source-lost target-lost',
    'The target holds entries 1..12',
  ),
  [`${diverged}, rollback, accept source-lost, at ended`]: [
    holds('source', 12n),
    leaves('old', 'old:m1-source', 'old:m1-found', 'new:m1-target'),
  ],
  [`${diverged}, rollback, accept target-lost, at ended`]: [
    holds('source', 10n),
    leaves('old', 'old:m1-source', 'new:m1-target'),
  ],
  [`${stopped}, ${apart}, target is written, rollback-digest, rollback-digest`]: asks(
    'source-lost target-lost',
    'The source holds writes that the target lacks',
  ),
  // The target has a higher term and a longer log, and still lacks the entry.
  [`${stopped}, source gets an entry of term 2 at its paths, target is written, rollback-digest, rollback-digest`]:
    asks('source-lost target-lost', 'The source may hold writes'),
  [`${stopped}, source gets another last entry at its paths, rollback-digest, rollback-digest`]:
    asks('source-lost target-lost'),
  [`${unfenced}, source gets another last entry at its paths, rollback, rollback-digest`]:
    asks('source-lost target-lost'),
  [`${unfenced}, source loses an entry, source loses an entry, ${apart}, source loses an entry, rollback, rollback-digest`]:
    asks('source-lost source-behind'),
  [`${unfenced}, source loses an entry, target takes a snapshot, rollback, rollback-digest`]: asks(
    'source-lost source-behind',
    'may hold writes',
  ),
  [`${unfenced}, ${apart}, rollback, at rollback-digest, target is written, target can be opened only once, rollback-digest`]:
    asks('source-lost target-lost', 'could not be compared'),
  [`${stopped}, source is unreadable at its paths, rollback-digest`]: asks(
    'source-lost',
    'had no fence',
  ),
  [`${stopped}, source is unreadable at its paths, accept source-lost, at ended`]: holds(
    'source',
    9n,
  ),
  [`${unfenced}, source is unreadable, rollback, rollback-digest`]: asks(
    'source-lost',
    'had no fence',
  ),
  'at soak, rollback, at rollback-digest, target is restored over its fences, target gets five entries at its paths, rollback-digest, rollback-digest':
    asks('target-lost'),
});

const cancelled = `${stopped}, ${further}, at rollback-digest, cancel`;
const returning = 'at soak, rollback, at repoint-back, target is restored over its fences';

stories('a node is not pointed away from its own writes [CUT-26]', {
  [`${cancelled}, repoint`]: asks('source-lost', 'The target holds entries 1..9'),
  [`${cancelled}, repoint fails, accept source-lost, at ended`]: [
    runsOn('target'),
    leaves('old:m1-found', 'new'),
  ],
  [`${cancelled}, source is unmounted, repoint`]: asks('source-lost', 'had no fence'),
  [`${unfenced}, ${further}, rollback, at rollback-digest, cancel, source is unmounted, repoint`]:
    fails('migration.needs-choice', 'had no fence'),
  [`${cancelled}, rollback, at ended`]: holds('source', 14n),
  [`${stopped}, ${apart}, target is written, rollback-digest, at rollback-digest, accept source-lost, rollback-digest, cancel, at ended`]:
    [runsOn('target'), leaves('old:m1-source', 'old:retired-m1', 'new')],
  [`${returning}, repoint-back`]: goesTo('unfence'),
  [`${returning}, target gets five entries at its paths, repoint-back`]: goesTo('rollback-fence'),
  'at soak, rollback, at probe-back, target is written, probe-back': [
    goesTo('ended', { reason: /writes that the source lacks/ }),
    leaves('old', 'new:m1-target'),
  ],
});

stories('finalize asks before it leaves writes behind, and never deletes them [CUT-26] [CUT-7]', {
  [`${restored}, finalize`]: [leaves('old:m1-found', 'new'), fences('source', 'deleted')],
  [`${diverged}, finalize`]: asks('source-lost', 'To keep the source and delete nothing'),
  [`${diverged}, finalize fails, accept source-lost, finalize`]: [
    leaves('old:m1-found', 'new'),
    records({ lastEnded: { leftAside: [{ kind: 'instance' }] } }),
  ],
  [`${restored}, node runs on its source, accept target-behind, finalize`]:
    refuses('replica.changed-by-hand'),
  'at soak, source is written, finalize': [
    asks('source-lost', 'A rollback keeps'),
    ({ error }) => expect(error).toHaveProperty('details.instead', 'rollback'),
  ],
  'at soak, source is written, target is written, finalize': leaves('new'),
  'at soak, source is written, finalize fails, accept source-lost, source is written, finalize':
    asks('source-lost'),
  'at soak, source is written, finalize fails, accept source-lost, source is written, finalize fails, finalize':
    asks('source-lost'),
  'at soak, source is written, finalize fails, accept source-lost, source is written, finalize fails, accept source-lost, finalize':
    leaves('old:retired-m1', 'new'),
  'at soak, target loses its stamp, finalize fails, accept target-behind, source is written, finalize':
    asks('source-lost'),
  'at soak, source is written, finalize fails, accept source-lost, finalize': [
    goesTo('ended', { reason: /writes that the target lacks/ }),
    leaves('old:retired-m1', 'new'),
  ],
  'at soak, finalize begins, source is written, finalize': leaves('old:retired-m1', 'new'),
  'at soak, target is cut by a new leader, finalize': leaves('new'),
  'at soak, earlier release, target is cut by a new leader, finalize': leaves('new'),
});

stories('adopt records the copy that the node runs on [AVAIL-4] [CUT-26]', {
  [`${diverged}, node runs on its source, adopt`]: [
    runsOn('source', { migration: null }),
    leaves('old', 'old:m1-source', 'new'),
  ],
  [`${diverged}, adopt`]: runsOn('target'),
  [`${diverged}, node runs, adopt`]: fails('replica.cannot-adopt', 'both'),
});

const ranAlone = `at soak, source is backed up, source is restored, ${apart}`;
const byHand = `dual write, prove, cut over, source is detached`;

liveStories({})('a live replica keeps a previous primary that has writes of its own [CUT-26]', {
  [`${ranAlone}, finalize`]: [fails('migration.needs-choice', 'last term 4'), leaves('old', 'new')],
  'at soak, source is backed up, source is restored, finalize': leaves('old:retired-m1', 'new'),
  [`${ranAlone}, accept source-lost, finalize`]: leaves('old:retired-m1', 'new'),
  [`${ranAlone}, rollback, rollback-validate`]: [
    fails('migration.needs-choice', 'last term 4'),
    leaves('old', 'new'),
  ],
  [`${ranAlone}, rollback, accept source-lost, at ended`]: [
    runsOn('source'),
    leaves('old', 'old:retired-m1'),
  ],
  [`${byHand}, ${apart}, drop`]: keepsBoth('mirror.unshared-writes'),
  [`${byHand}, ${apart}, drop as lost`]: [succeeds, leaves('new')],
  [`${byHand}, a new leader rewrites the log, drop`]: [succeeds, leaves('new')],
});
