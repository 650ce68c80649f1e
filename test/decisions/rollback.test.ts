/** The decisions of a stopped migration that rolls back. stories.ts explains the tables. */

import { expect } from 'vitest';

import { readMergedMeta } from '../../storage/families/local/metadata/merged-meta.ts';
import { events } from './events.ts';
import { Machine } from './machine.ts';
import {
  all,
  asks,
  fails,
  fences,
  goesTo,
  hasFile,
  holds,
  leaves,
  looksAgain,
  records,
  refuses,
  stating,
  tellsHook,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { storiesOn } from './stories.ts';

const stories = storiesOn((root) => new Machine(root, {}), events);
const repointing = 'at swap, swap';
const sourceRan = `${repointing}, source is unfenced by hand, source is written`;
const early = 'at swap, rollback';
const unproven = 'at validate, rollback';

stories('a rollback before the cutover deletes the copy only if the source is whole [CUT-11]', {
  [`${early}, discard`]: [goesTo('repoint-back'), leaves('old:m1-source')],
  [`${early}, cancel`]: refuses('migration.illegal-action'),
  [`${early}, source is written, discard`]: leaves('old:m1-source'),
  [`${early}, source rots, discard`]: looksAgain(/cannot be read/),
  [`${early}, source gets a gap, discard`]: looksAgain(/cannot be read/),
  [`${early}, source is altered, discard`]: looksAgain(/differs from the proof/),
  [`${early}, source loses an entry, discard`]: looksAgain(/gone backwards/),
  [`${early}, source is unmounted, discard`]: looksAgain(/not mounted/),
  [`${early}, source is locked, discard`]: looksAgain(/in use/),
  [`${early}, source rots, at ended`]: holds('source', 9n),
  [`${early}, target is unmounted, discard`]: [
    goesTo('repoint-back', { kept: 'm1-target' }),
    touchesNothing,
  ],
  [`${early}, earlier release, discard`]: leaves('old:m1-source'),
  [`${early}, earlier release, source is altered, source loses an entry, discard`]:
    looksAgain(/gone backwards/),
  [`${early}, at ended, second migration, fence`]: fences('target', 'directory', 'm2-target'),
  [`${unproven}, discard`]: leaves('old:m1-source'),
  [`${unproven}, source loses its snapshot, discard`]: looksAgain(/differs/),
  [`${unproven}, source rots, rollback-digest`]: asks('target-behind', 'never validated'),
  [`${unproven}, source rots, target rots, rollback-digest`]: refuses('migration.no-copy'),
  'at validate, source loses an entry, target loses an entry, validate, rollback, discard':
    looksAgain(/gone backwards/),
  'at copy, rollback, source is unmounted, discard': refuses('location.missing'),
  'at copy, rollback, at unfence, source is deleted, unfence': refuses('migration.no-copy'),
  'at copy, rollback, at unfence, unfence, source is emptied, start-back':
    refuses('migration.no-copy'),
  'at fence, rollback, stop is broken, at ended': [holds('source', 9n), leaves('old')],
  [`${unproven}, earlier release, source loses an entry, discard`]: looksAgain(/gone backwards/),
  [`${unproven}, earlier release, source loses its snapshot, source rots, discard`]:
    looksAgain(/cannot be read/),
  'at stop, rollback, discard': goesTo('repoint-back', { kept: undefined }),
});

stories('a rollback does not stop a node that it could not bring back [AVAIL-3] [AVAIL-4]', {
  'at soak, automatic rollback': goesTo('rollback-stop'),
  'at soak, cancel': refuses('migration.illegal-action'),
  'at soak, target loses its stamp, automatic rollback': refuses('replica.changed-by-hand'),
  'at soak, target is unmounted, automatic rollback': goesTo('rollback-stop'),
  'at soak, target is unmounted, target starts empty, automatic rollback':
    refuses('replica.changed-by-hand'),
  'at soak, source is unfenced by hand, automatic rollback': goesTo('rollback-stop'),
  'at soak, target loses its stamp, rollback, rollback-stop': asks('target-lost target-behind'),
  'at soak, rollback, rollback': refuses('migration.illegal-action'),
  'at soak, rollback, target is deleted, rollback-stop': asks('target-lost'),
  'at soak, rollback, target loses its stamp, target is locked, rollback-stop': asks(
    'target-lost target-behind',
    'in use',
  ),
  'at soak, rollback, target loses its stamp, accept target-behind, rollback-stop':
    goesTo('rollback-fence'),
  'at soak, rollback, target is unmounted, rollback-stop': asks('target-lost', 'without its disk'),
  'at soak, rollback, target is unmounted, earlier release, rollback-stop': asks('target-lost'),
  'at soak, rollback, source is unmounted, rollback-stop': asks('source-lost'),
});

const fencing = 'at soak, rollback, at rollback-fence';
const deciding = `${fencing}, at rollback-digest`;
const parksBoth = all(
  leaves('old:m1-source', 'new:m1-target'),
  fences('source', 'directory', 'm1-source'),
  fences('target', 'directory', 'm1-target'),
);

stories('a rollback fences what it finds, and deletes nothing [CUT-6] [CUT-7] [CUT-13]', {
  [`${fencing}, rollback-fence`]: [
    parksBoth,
    records({ migration: { leftAside: [] }, primary: { parkedTag: 'm1-target' } }),
  ],
  [`${fencing}, source loses its fences, rollback-fence`]: parksBoth,
  [`${fencing}, source is unfenced by hand, rollback-fence`]: parksBoth,
  [`${fencing}, source loses its fences, source starts empty, rollback-fence`]: [
    leaves('old:m1-source', 'old:m1-found', 'new:m1-target'),
    holds('source', 9n),
    records({ migration: { leftAside: [{ kind: 'instance' }] } }),
  ],
  [`${fencing}, source gets a foreign fence, rollback-fence`]: [
    fails('fence.unexpected'),
    hasFile('old/raft/log', 'theirs'),
  ],
  [`${fencing}, target is deleted, rollback-fence`]: fences('target', 'nothing'),
  [`${fencing}, target is unmounted, accept source-lost, rollback-fence`]: [
    goesTo('rollback-stop-again'),
    touchesNothing,
  ],
  [`${fencing}, target is unmounted, accept target-lost, rollback-fence`]: fences(
    'target',
    'nothing',
  ),
  [`${fencing}, target takes no writes, rollback-fence`]: refuses('EIO'),
  [`${fencing}, target takes no writes, accept target-lost, rollback-digest`]:
    goesTo('rollback-swap'),
  [`${fencing}, target is written, target takes no writes, accept target-lost, rollback-digest`]:
    looksAgain(/not fenced/),
});

const returns = (equal: boolean): Check => all(goesTo('rollback-swap', { equal }), touchesNothing);
const sourceIsNewer = `${sourceRan}, repoint fails, rollback, at rollback-digest`;
const unused = `${repointing}, rollback, at rollback-digest`;

stories('a rollback returns to the copy that has every write, or asks [CUT-11] [CUT-12]', {
  [`${deciding}, target is unmounted, target starts empty, rollback-digest`]: fails(
    'migration.needs-choice',
    'not mounted',
  ),
  [`${deciding}, rollback-digest`]: returns(true),
  [`${deciding}, earlier release, rollback-digest`]: returns(true),
  [`${deciding}, target is written, rollback-digest`]: goesTo('copy', { reason: undefined }),
  [`${deciding}, target is altered, rollback-digest`]: goesTo('copy'),
  [`${deciding}, target is cut by a new leader, rollback-digest`]: goesTo('copy'),
  [`${deciding}, source rots, rollback-digest`]: goesTo('copy', { reason: /cannot be read/ }),
  [`${deciding}, source is unmounted, rollback-digest`]: asks('source-lost'),
  [`${deciding}, source loses its fences, rollback-digest`]: looksAgain(/not fenced/),
  [`${deciding}, target is unfenced by hand, rollback-digest`]: looksAgain(/not fenced/),
  [`${deciding}, target loses an entry, rollback-digest`]: asks('target-lost target-behind'),
  [`${deciding}, target loses its stamp, rollback-digest`]: asks('target-lost target-behind'),
  [`${deciding}, target rots, rollback-digest`]: asks('target-lost'),
  [`${deciding}, target rots, accept target-lost, rollback-digest`]: returns(false),
  [`${deciding}, target rots, accept target-lost, accept source-lost, rollback-digest`]:
    returns(false),
  [`${deciding}, target loses an entry, accept target-lost, accept target-behind, rollback-digest`]:
    goesTo('copy'),
  [`${deciding}, target is written, accept target-lost, rollback-digest`]: goesTo('copy'),
  [`${unused}, target rots, rollback-digest`]: returns(false),
  [`${unused}, target is altered, rollback-digest`]: returns(false),
  [`${unused}, target is written, rollback-digest`]: asks(
    'target-lost target-behind',
    'has no stamp',
  ),
  [`${unused}, target is altered, source loses an entry, rollback-digest`]: asks(
    'source-behind target-behind',
  ),
  [`${unused}, source rots, rollback-digest`]: goesTo('copy'),
  [`${sourceIsNewer}, rollback-digest`]: returns(false),
  [`${sourceIsNewer}, source rots, rollback-digest`]: asks('source-lost', 'since it was copied'),
  [`${sourceIsNewer}, rollback-digest, cancel, repoint fails, rollback, at ended`]: holds(
    'source',
    12n,
  ),
  [`${repointing}, source is backed up, source is unfenced by hand, source is written, repoint fails, source is restored, rollback, rollback-digest`]:
    asks('source-lost source-behind', 'gone back to the state'),
  [`${unused}, target is stamped, target is altered, rollback-digest`]: goesTo('copy'),
  [`${unused}, another migration found damage, rollback-digest`]: returns(true),
  [`${unused}, journal is damaged, rollback-digest`]: returns(true),
  [`${unused}, earlier release, rollback-digest`]: returns(true),
  [`${deciding}, earlier release, source gets an unlisted file, rollback-digest`]: returns(true),
});

const returning = `${deciding}, at repoint-back`;
const back = `${returning}, at start-back`;

stories('the target stays until the node has passed its probe on the source [CUT-11] [CUT-12]', {
  [`${deciding}, discard`]: [goesTo('repoint-back', { parked: 'm1-target' }), touchesNothing],
  [`${deciding}, target rots, accept target-lost, at ended`]: [
    leaves('old', 'new:m1-target'),
    records({ lastEnded: { leftAside: [{ tag: 'm1-target' }] } }),
  ],
  [`${unused}, at discard, discard`]: leaves('old:m1-source'),
  [`${unused}, at discard, source loses an entry, discard`]: looksAgain(/gone backwards/),
  [`${unused}, target rots, discard`]: [
    goesTo('repoint-back', { kept: 'm1-target' }),
    touchesNothing,
  ],
  [`${unused}, target is deleted, discard`]: goesTo('repoint-back', { kept: undefined }),
  [`${unused}, target is deleted, accept target-lost, discard`]: goesTo('repoint-back', {
    kept: 'm1-target',
  }),
  [`${returning}, target is unfenced by hand, target is written, repoint-back`]:
    looksAgain(/has written/),
  [`${returning}, target is unfenced by hand, target is written, repoint-back, target rots, rollback-digest`]:
    asks('target-lost'),
  [`${deciding}, source loses an entry, target loses its stamp, accept target-lost, accept source-behind, discard, target is unfenced by hand, repoint-back`]:
    looksAgain(/has written/),
  [`${returning}, source loses an entry, unfence`]: looksAgain(/gone backwards/),
  [`${returning}, source gets a foreign fence, unfence`]: looksAgain(/theirs/),
  [`${back}, source loses an entry, start-back`]: looksAgain(/gone backwards/),
  [`${back}, source is unmounted, start-back`]: looksAgain(/not mounted/),
  [`${back}, source is deleted, source gets a foreign fence, start-back`]:
    looksAgain(/not at its paths/),
  [`${returning}, source is backed up, at start-back, source is written, source is restored, start-back, rollback-digest`]:
    asks('source-lost source-behind', 'fenced again'),
  [`${returning}, source is backed up, at start-back, source is restored, start-back, accept source-behind, at ended`]:
    holds('source', 9n),
  [`${returning}, source is backed up, at start-back, source is restored, start-back, accept source-lost, at ended`]:
    holds('source', 9n),
  [`${deciding}, source is written, at ended`]: holds('source', 12n),
  [`${deciding}, source is written, rollback-digest, rollback-swap, discard, source loses an entry, at rollback-digest, rollback-digest`]:
    asks('source-lost source-behind', 'gone backwards'),
  [`${back}, source is unreadable, rollback-digest`]: asks('source-lost', 'may have written'),
  [`${back}, source is unreadable, target is written, rollback-digest`]: asks('source-lost'),
  [`${back}, start is broken, start-back`]: refuses('hook.failed'),
  [`${back}, start ruins the source, start-back`]: goesTo('rollback-fence'),
  [`${back}, start-back, probe-back`]: [
    leaves('old'),
    records({ lastEnded: { result: 'rolled-back', leftAside: [] } }),
  ],
  [`${back}, start-back, probe is broken, probe-back`]: refuses('hook.failed'),
  [`${back}, start-back, source loses an entry, probe-back`]: looksAgain(/gone backwards/),
  [`${back}, start-back, source loses an entry, node runs, probe-back`]: [
    goesTo('ended'),
    leaves('old', 'new:m1-target'),
  ],
  [`${back}, start-back, source rots, probe-back`]: [
    goesTo('ended'),
    leaves('old', 'new:m1-target'),
  ],
  [`${back}, start-back, start again, node is silent, start ruins the source, probe-back`]:
    goesTo('rollback-fence'),
  [`${unused}, target is deleted, accept source-lost, discard`]: goesTo('repoint-back', {
    kept: undefined,
  }),
  [`${unused}, target is unmounted, discard`]: goesTo('repoint-back', {
    reason: /did not find it equal/,
  }),
});

const reversing = `${deciding}, target is written, rollback-digest`;
const copied = `${reversing}, at validate`;
const reversed = `${copied}, at repoint`;
const abandons = (kind: string): Check =>
  records({ migration: { direction: 'forward', phase: 'rollback-fence', leftAside: [{ kind }] } });
const copiesAgain = all(
  goesTo('copy'),
  records({
    migration: { leftAside: [{ tag: 'm1-source' }, { why: 'it differed from its source' }] },
  }),
);

const noting = 'hooks note their URIs';

stories('a hook is told the storage that its node uses, also in a copy back [CUT-6]', {
  [`${repointing}, ${noting}, repoint`]: tellsHook('target'),
  [`${early}, ${noting}, repoint-back`]: tellsHook('source'),
  [`${reversed}, ${noting}, repoint`]: tellsHook('source'),
  [`${reversed}, ${noting}, start`]: tellsHook('source'),
  [`${reversed}, ${noting}, probe`]: tellsHook('source'),
});

stories('a copy back is given up if either side is lost, and deletes nothing [CUT-6] [CUT-11]', {
  [`${reversing}, target loses an entry, copy`]: [
    looksAgain(/gone backwards/),
    abandons('staging'),
  ],
  [`${reversing}, target rots, copy`]: abandons('staging'),
  [`${reversing}, target is locked, copy`]: refuses('instance.locked'),
  [`${reversing}, source loses its fences, copy`]: abandons('staging'),
  [`${reversing}, source is unmounted, copy`]: asks('source-lost'),
  [`${reversing}, source is unmounted, accept source-lost, at ended`]: holds('source', 12n),
  [`${copied}, source is unreadable, validate`]: [
    looksAgain(/cannot be read/),
    abandons('instance'),
  ],
  [`${copied}, source is altered, validate`]: copiesAgain,
  [`${copied}, source rots, validate`]: copiesAgain,
  [`${copied}, target is written, validate`]: copiesAgain,
  [`${copied}, target loses an entry, validate`]: goesTo('digest-again'),
  [`${copied}, target is unmounted, swap`]: goesTo('repoint'),
  [`${copied}, validate, target is written, digest-again`]: copiesAgain,
  [`${reversed}, cancel`]: refuses('migration.illegal-action', 'of a copy back'),
  [`${reversed}, target is unfenced by hand, target is written, repoint`]: abandons('instance'),
  [`${reversed}, source loses an entry, admit`]: looksAgain(/gone backwards/),
  [`${reversed}, source is unfenced by hand, source loses an entry, admit`]: asks('source-lost'),
  [`${reversed}, source is unmounted, admit`]: asks('source-lost', 'may have written'),
  [`${reversed}, source gets a foreign fence, admit`]: fails('migration.needs-choice', 'theirs'),
  [`${reversed}, admit, source loses an entry, start`]: asks('source-lost'),
  [`${reversed}, admit, start is broken, start`]: refuses('hook.failed'),
  [`${reversed}, admit, start ruins the source, start`]: fails('migration.needs-choice'),
  [`${reversed}, admit, at ended`]: [
    holds('source', 12n),
    leaves('old', 'old:m1-source', 'new:m1-target'),
    records({ lastEnded: { leftAside: [{ tag: 'm1-source' }, { tag: 'm1-target' }] } }),
  ],
  [`${reversing}, source takes no writes, copy`]: refuses('EIO'),
  [`${reversed}, admit, start, start again, node is silent, start is broken, probe`]:
    refuses('hook.failed'),
});

const cancelled = `${deciding}, cancel, repoint`;
const lostUnfenced =
  'at soak, target is written, source is unfenced by hand, source is unmounted, rollback, accept source-lost';
const remounted = `${lostUnfenced}, at rollback-digest, at validate, source is mounted, cancel`;

stories('a cancelled rollback returns only to a target that has every write [CUT-6] [CUT-12]', {
  [`${cancelled}, admit`]: records({ migration: { phase: 'start', rollback: null } }),
  [`${cancelled}, target loses an entry, admit`]: asks('target-behind'),
  [`${cancelled}, target loses an entry, accept target-behind, start`]: goesTo('probe'),
  [`${cancelled}, target loses an entry, accept target-behind, at soak, target loses an entry, finalize`]:
    asks('target-behind'),
  [`${cancelled}, target is unreadable, admit`]: refuses('target.damaged'),
  [`${deciding}, target loses an entry, accept target-behind, cancel, admit`]:
    asks('target-behind'),
  [`${unused}, cancel, repoint`]: goesTo('admit'),
  [`${unused}, cancel, earlier release, repoint`]: goesTo('admit'),
  [`${unused}, cancel, source is written, repoint`]: refuses('target.damaged'),
  [`${unused}, source is written, rollback-digest, source is deleted, cancel, repoint`]:
    refuses('target.damaged'),
  [`${sourceIsNewer}, source is deleted, accept target-lost, cancel, repoint`]:
    refuses('target.damaged'),
  [`${sourceIsNewer}, source is deleted, accept source-lost, cancel, repoint`]: goesTo('admit'),
  [`${copied}, cancel`]: records({ migration: { rollback: { by: 'operator' } } }),
  [`${copied}, cancel, target is altered, forward-digest`]: copiesAgain,
  [`${copied}, cancel, target rots, forward-digest`]: copiesAgain,
  [`${copied}, cancel, forward-digest, forward-restore`]: [
    goesTo('repoint', { kept: undefined }),
    parksBoth,
  ],
  [`${copied}, cancel, forward-digest, source loses its fences, forward-restore`]: parksBoth,
  [`${copied}, cancel, forward-digest, source loses its fences, source starts empty, forward-restore`]:
    looksAgain(/a directory/),
  [`${remounted}, forward-restore`]: looksAgain(/a directory/),
  [`${remounted}, forward-restore, at ended`]: holds('source', 12n),
  [`${remounted}, forward-restore, at validate, cancel, forward-restore`]: goesTo('repoint'),
  [`${copied}, cancel, forward-digest, target loses an entry, forward-restore`]:
    looksAgain(/gone backwards/),
  [`${copied}, cancel, forward-digest, source is unmounted, forward-restore`]: [
    goesTo('repoint', { kept: /reversal/ }),
    touchesNothing,
  ],
  [`${deciding}, source is deleted, rollback-digest, cancel, forward-restore`]: fences(
    'source',
    'nothing',
    'm1-source',
  ),
});

function hasSharedVote(isThere: boolean): Check {
  return stating(
    `${isThere ? 'keeps' : 'removes'} the vote`,
    async ({ error, machine: { files, root } }) => {
      expect(error).toBeNull();
      expect((await readMergedMeta(files, `${root}/data/shared/votes`, 'g_0')) !== null).toBe(
        isThere,
      );
    },
  );
}

storiesOn((root) => new Machine(root, { sharesVote: 'target' }), events)(
  'a discarded target takes its vote out of a shared store [BOOT-1] [CUT-6]',
  {
    'at validate, rollback, discard': hasSharedVote(false),
    'at validate, rollback, shared store is open, discard': fails('instance.locked'),
    'at validate, at soak, rollback, at probe-back, shared store is open, probe-back': [
      goesTo('ended', { reason: /shared store/ }),
      leaves('old', 'new:m1-target'),
    ],
  },
);

storiesOn((root) => new Machine(root, { sharesVote: 'source' }), events)(
  'a cancelled copy back takes only its own vote out of a shared store [CUT-6]',
  {
    [`${reversing}, cancel, forward-restore`]: hasSharedVote(true),
    [`${reversing}, publish, cancel, forward-restore`]: hasSharedVote(false),
  },
);
