/** The decisions of a stopped migration between two disks. stories.ts explains the tables. */
import { readFileSync, renameSync } from 'node:fs';

import { events, lock, put } from './events.ts';
import { Machine, type Setting } from './machine.ts';
import {
  all,
  asks,
  fails,
  fences,
  goesTo,
  hasFile,
  leaves,
  records,
  recordsNothing,
  refuses,
  rejects,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';

const interruptions: Events = {
  'log is retired': (m) =>
    renameSync(m.locate('source'), `${m.paths('source')[0]}.quorumshift-retired-m1`),
  'its fence says deleted': (m) => {
    const [path = ''] = m.paths('source');
    put(path, readFileSync(path, 'utf8').replace('"directory"', '"deleted"'));
  },
  'a proof is half written': (m) => put(`${m.store.directory.proofs}/half.tmp`),
  'log is in the trash': (m) => renameSync(m.locate('source'), `${m.locate('source')}.trash-m1`),
  'a late attempt holds the copy': async (m) => {
    await m.stepWithoutResult('copy');
    await lock(m, m.locate('target'));
    await m.step('copy');
  },
  'generation rises': ({ store, record }) =>
    put(store.directory.record, JSON.stringify({ ...record, generation: 5 })),
};

function on(setting: Setting): ReturnType<typeof storiesOn> {
  return storiesOn((root) => new Machine(root, setting), { ...events, ...interruptions });
}

const stories = on({});

stories('a node is stopped and fenced only as agreed [AVAIL-2] [CUT-7]', {
  'at stop, only if absent, stop': goesTo('fence'),
  'at stop, only if absent, node runs, stop': [fails('member.serves-again'), recordsNothing],
  'at stop, node runs, stop': goesTo('fence'),
  'at stop, source is unmounted, stop': refuses('location.missing'),
  'at fence, fence': [fences('source', 'directory', 'm1-source'), fences('target', 'directory')],
  'at fence, target is unmounted, fence': refuses('location.missing'),
  'at fence, target gets a foreign fence, fence': [
    fails('fence.unexpected'),
    hasFile('new/raft/log', 'theirs'),
  ],
  'at fence, target starts empty, fence': [
    fails('fence.unexpected', 'a directory is at the path, nothing at'),
    leaves('old:m1-source', 'new'),
  ],
  'at fence, source gets a newer stamp, fence': refuses('record.stamp-newer'),
  'at fence, source gets a foreign stamp, fence': goesTo('stop-again'),
  'at fence, at look, node runs, look': goesTo('stop-again', { holders: /pid 1/ }),
  'at fence, fence is killed, fence': [goesTo('stop-again'), touchesNothing],
});

stories('a copy replaces nothing, and is of a state that a node can start on [BOOT-4] [FAM-10]', {
  'at copy, source gets a gap, copy': [fails('preflight.failed'), recordsNothing],
  'at copy, target loses its fences, target starts empty, copy': refuses('fence.unexpected'),
  'at copy, a late attempt holds the copy': records({
    migration: { leftAside: [{ kind: 'staging', tag: 'm1-target' }] },
  }),
  'at copy, a late attempt holds the copy, rollback, discard': [
    records({ migration: { leftAside: [] } }),
    leaves('old:m1-source'),
  ],
  'at copy, at publish, target is unmounted, publish': refuses('location.missing'),
  'at copy, a late attempt holds the copy, rollback, target is unmounted, discard': records({
    migration: { leftAside: [{ kind: 'staging' }, { kind: 'instance' }] },
  }),
  'at copy, at publish, publish is killed, publish': [goesTo('validate'), touchesNothing],
  'at copy, at publish, publish is killed, target is unreadable, publish': refuses('data.corrupt'),
});

function rollsBack(reason: RegExp): Check {
  const migration = { proof: null, rollback: { by: 'quorumshift' }, targetTag: 'm1-target' };
  return all(goesTo('discard', { reason }), records({ migration }), touchesNothing);
}

stories('only equal copies get a proof [EQ-3] [EQ-4]', {
  'at validate, validate': goesTo('digest-again', { proof: /^\w{64}$/ }),
  'at validate, target is altered, validate': rollsBack(/validation failed: metadata/),
  'at validate, target loses an entry, validate': rollsBack(/log at index 9/),
  'at validate, source is written, validate': rollsBack(/log at index 10/),
  'at validate, target rots, validate': rollsBack(/validation failed/),
  'at validate, source rots, validate': rollsBack(/validation failed/),
  'at validate, target is locked, validate': refuses('instance.locked'),
  'at validate, source gets an unlisted file, validate': rollsBack(/unlisted/),
  'at validate, source gets an unlisted file, earlier release, digest-again': goesTo('swap'),
  'at validate, a proof is half written, validate': hasFile(
    '../state/replicas/c1/m1/proofs/half.tmp',
    null,
  ),
  'at validate, target reads differently each time, validate': [
    rejects('torn read'),
    recordsNothing,
  ],
});

const changed = 'at validate, validate, source is altered';
const isNoticed = rollsBack(/changed after it was validated$/);

stories('the source is read again, unless the validation has only just read it [CUT-7]', {
  [`${changed}, no wait, digest-again`]: goesTo('swap', { readBy: 'validate' }),
  [`${changed}, digest-again`]: isNoticed,
  [`${changed}, no wait, a second passes, digest-again`]: isNoticed,
  [`${changed}, no wait, clock is set back, digest-again`]: isNoticed,
  [`${changed}, no wait, retry, digest-again`]: isNoticed,
  [`${changed}, no wait, a step is lost, digest-again`]: isNoticed,
  'at validate, validate, source rots, digest-again': rollsBack(/validated: ./),
});

on({ policy: { approval: 'manual' } })('a cutover needs the approval of its own proof [EQ-3]', {
  'at swap, approve, swap': goesTo('repoint'),
  'at swap, swap': refuses('proof.stale'),
  'at swap, approve another digest, swap': refuses('proof.stale'),
  'at swap, approve another generation, swap': refuses('proof.stale'),
  'at swap, approve, generation rises, swap': refuses('proof.stale'),
  'at swap, approve, a second passes, swap': refuses('cutover.too-late'),
  'at swap, approve, admit, target is written, rollback, swap': goesTo('repoint'),
});

const repointing = 'at swap, swap';
const admitting = `${repointing}, repoint`;
const starting = `${admitting}, admit`;
const sourceRan = `${repointing}, source is unfenced by hand, source is written`;

stories('no node starts on a target that is not the proven one [CUT-12] [CUT-13] [CUT-14]', {
  'at swap, target loses an entry, swap': refuses('target.damaged', 'ends at index 8'),
  'at swap, target is unreadable, swap': refuses('target.damaged', 'cannot be read'),
  'at swap, target gets a gap, swap': refuses('target.damaged', 'cannot be read'),
  'at swap, node runs, target loses an entry, swap': refuses('target.damaged'),
  'at swap, earlier release, target loses an entry, swap': refuses('target.damaged'),
  [`${repointing}, stop is broken, repoint`]: goesTo('admit', { warning: undefined }),
  [`${repointing}, source is unfenced by hand, repoint`]: goesTo('admit', {
    warning: /lost its fence/,
  }),
  [`${repointing}, source is unfenced by hand, stop is broken, repoint`]: refuses('hook.failed'),
  [`${repointing}, source is unfenced by hand, source is unreadable, repoint`]: asks(
    'source-lost',
    'had no fence',
  ),
  [`${sourceRan}, repoint`]: refuses('target.damaged', 'has written to'),
  [`${admitting}, admit`]: [goesTo('start', { savedBytes: 0 }), leaves('old:m1-source', 'new')],
  [`${admitting}, target is written, admit`]: refuses('target.damaged', 'has no stamp'),
  [`${admitting}, target is written, target rots, admit`]: refuses(
    'target.damaged',
    'has no stamp',
  ),
  [`${admitting}, target loses a snapshot file, admit`]: refuses('target.damaged'),
  [`${admitting}, target is unmounted, admit`]: refuses('location.missing'),
  [`${admitting}, target loses its fences, admit`]: leaves('old:m1-source', 'new'),
  [`${admitting}, earlier release, admit`]: goesTo('start'),
  [`${starting}, target loses an entry, start`]: refuses('target.damaged'),
  [`${starting}, target loses its stamp, start`]: refuses('target.damaged', 'lost its stamp'),
  [`${starting}, target gets an older stamp, start`]: refuses('target.damaged', 'lost its stamp'),
  [`${starting}, target gets a foreign stamp, start`]: refuses('target.damaged', 'lost its stamp'),
  [`${starting}, target is written, start`]: goesTo('probe'),
  [`${starting}, target is locked, start`]: goesTo('probe'),
  [`${starting}, target is unreadable, node runs, start`]: goesTo('probe'),
  [`${admitting}, admit is killed, target is written, admit`]: goesTo('start'),
  [`${admitting}, target is locked, admit`]: goesTo('start'),
});

const probing = `${starting}, start, start is broken`;

stories('a probe starts the node again only if it is down and nobody repairs it [AVAIL-4]', {
  [`${probing}, node is silent, probe`]: goesTo('soak'),
  [`${probing}, start again, node is silent, probe`]: refuses('hook.failed'),
  [`${probing}, start again, node is sealed, probe`]: goesTo('soak'),
  [`${probing}, start again, node is silent, target loses its stamp, probe`]: goesTo('soak'),
  [`${starting}, start, start again, node is silent, probe`]: goesTo('soak', { hook: 'none' }),
  [`${starting}, start, start again, node is silent, probe is broken, probe`]:
    refuses('hook.failed'),
  [`${starting}, start, target loses an entry, probe is broken, probe`]: refuses('hook.failed'),
});

const deletesSource = all(
  goesTo('ended', { source: 'deleted', survivor: 'good', reason: undefined }),
  leaves('new'),
  fences('source', 'deleted'),
);
const retiresSource = all(
  leaves('old:retired-m1', 'new'),
  fences('source', 'directory', 'retired-m1'),
);

function doubts(warning: RegExp): Check {
  return all(goesTo('ended', { survivor: 'doubtful', warning, reason: /in doubt/ }), retiresSource);
}

stories('finalize deletes the source only if the target is good [CUT-8] [CUT-13] [CUT-18]', {
  'at soak, finalize': deletesSource,
  'at soak, node runs, finalize': deletesSource,
  'at soak, target is cut by a new leader, finalize': deletesSource,
  'at soak, target loses an entry, finalize': asks('target-behind', 'ends at index 8'),
  'at soak, target loses an entry, node runs, finalize': asks('target-behind'),
  'at soak, target loses its snapshot, finalize': asks(
    'target-behind',
    'its snapshot ends at index 0',
  ),
  'at soak, target loses a snapshot file, finalize': asks('target-behind', 'missing'),
  'at soak, target loses its stamp, finalize': asks('target-behind', 'quorumshift adopt'),
  'at soak, target is unreadable, finalize': refuses('finalize.target-damaged'),
  'at soak, target is unreadable, node runs, finalize': refuses('finalize.target-damaged'),
  'at soak, target is unreadable, accept target-behind, finalize':
    refuses('finalize.target-damaged'),
  'at soak, target is unreadable, journal takes no writes, finalize': refuses(
    'finalize.damage-unrecorded',
  ),
  'at soak, target gets a gap, finalize': refuses('finalize.target-damaged'),
  'at soak, target rots, finalize': refuses('finalize.target-damaged'),
  'at soak, target rots, node runs, allow unhealthy-node, finalize':
    refuses('finalize.target-damaged'),
  'at soak, target rots, node runs, probe is broken, finalize': refuses('finalize.target-damaged'),
  'at soak, target is deleted, finalize': refuses('fence.unexpected'),
  'at soak, target is emptied, target loses its stamp, finalize': refuses('instance.missing'),
  'at soak, target is unmounted, finalize': refuses('location.missing'),
  'at soak, target is unmounted, target starts empty, finalize': asks('target-behind'),
  'at soak, source is unmounted, finalize': asks('source-lost'),
  'at soak, source is unfenced by hand, node runs, finalize': refuses('replica.changed-by-hand'),
  'at soak, probe is broken, finalize': refuses('finalize.node-unhealthy'),
  'at soak, node is sealed, finalize': refuses('finalize.node-unhealthy', 'it is sealed'),
  'at soak, node is silent, finalize': refuses('finalize.node-unhealthy', 'it is down'),
  'at soak, probe is broken, allow unhealthy-node, finalize': [
    deletesSource,
    goesTo('ended', { allowed: 'unhealthy-node' }),
  ],
  'at soak, target loses an entry, accept target-behind, finalize': doubts(
    /no more of the source.*backwards/,
  ),
  'at soak, target loses its stamp, accept target-behind, finalize': doubts(/lost its stamp/),
  'at soak, target loses an entry, finalize fails, target is written, finalize':
    doubts(/earlier check/),
  'at soak, source is unmounted, accept source-lost, finalize': [
    goesTo('ended', { source: 'not found', reason: /nothing was moved/ }),
    leaves('new'),
  ],
  'at soak, source is deleted, finalize': [
    goesTo('ended', { source: 'not found' }),
    fences('source', 'nothing'),
  ],
  'at soak, source gets an unlisted file, finalize': deletesSource,
  'at soak, source gets an unlisted file, earlier release, finalize': [
    goesTo('ended', { reason: /unlisted/ }),
    retiresSource,
  ],
  'at soak, earlier release, finalize': deletesSource,
  'at soak, finalize begins, rollback': refuses('migration.illegal-action'),
  'at soak, finalize begins, target rots, finalize': doubts(/cannot be read/),
  'at soak, finalize begins, target loses its stamp, finalize': doubts(/lost its stamp/),
  'at soak, finalize begins, log is retired, finalize': retiresSource,
  'at soak, finalize begins, log is in the trash, finalize': deletesSource,
  'at soak, finalize begins, log is in the trash, target rots, finalize': doubts(/cannot be read/),
  'at soak, finalize begins, log is in the trash, its fence says deleted, target rots, finalize':
    doubts(/cannot be read/),
  'at soak, finalize is killed, finalize': deletesSource,
  'at soak, another migration found damage, target loses its marker, finalize': deletesSource,
  'at soak, source has no room until it is deleted, finalize': deletesSource,
  'at soak, source takes no writes, finalize': [
    fails('EIO'),
    leaves('old:m1-source.trash-m1', 'new'),
  ],
  'at soak, source is deleted, source loses its marker, finalize': goesTo('ended'),
  'at soak, target runs out of descriptors, finalize': refuses('EMFILE'),
  'at soak, finalize begins, target runs out of descriptors, finalize': refuses('EMFILE'),
  'at soak, target reads differently each time, finalize': refuses('finalize.target-damaged'),
  'at soak, target reads differently each time, node runs, finalize': deletesSource,
  'at soak, target keeps readers out, finalize': deletesSource,
  'at soak, target keeps readers out, allow unhealthy-node, finalize': refuses(
    'finalize.target-damaged',
    'in use',
  ),
});

on({ policy: { deleteSource: false } })('finalize keeps the source by default [CUT-8]', {
  'at soak, finalize': [goesTo('ended', { source: /retired-m1/ }), retiresSource],
  'at soak, source is deleted, finalize': goesTo('ended', { source: 'not found' }),
  'at soak, finalize begins, target rots, finalize': goesTo('ended', {
    warning: /so keep the source/,
    reason: undefined,
  }),
});

stories('only storage that a node can run on is adopted [AVAIL-4]', {
  adopt: refuses('record.missing'),
  'at swap, adopt': refuses('replica.cannot-adopt', 'is a fence'),
  'at soak, target is deleted, adopt': refuses('replica.cannot-adopt', 'is empty'),
  'at soak, target is unreadable, adopt': refuses('replica.cannot-adopt'),
  'at soak, target gets a newer stamp, adopt': refuses('record.stamp-newer'),
  'at soak, target is locked, adopt': [
    records({
      migration: null,
      lastEnded: { result: 'abandoned', leftAside: [{ tag: 'm1-source' }] },
    }),
    leaves('old:m1-source', 'new'),
    hasFile('new/raft/log.quorumshift-m1-location', null),
  ],
  'at soak, adopt, finalize': refuses('record.superseded'),
  'at soak, finalize, adopt': records({ lease: 2, lastEnded: { result: 'finalized' } }),
});
