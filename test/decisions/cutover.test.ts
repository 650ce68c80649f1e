/** What a cutover makes of changes since the proof. stories.ts explains the tables. */
import { execFileSync } from 'node:child_process';
import { readFileSync, utimesSync } from 'node:fs';

import { expect } from 'vitest';

import { vaultDbNames } from '../../storage/binding/fences/vault-db-fence.ts';
import { readSecret, writeSecret } from '../storage/families/hashicorp/vault-db-file.ts';
import { beforeOpening, events, fileOf, put, remove } from './events.ts';
import { Machine, type Setting } from './machine.ts';
import {
  all,
  asks,
  goesTo,
  holds,
  leaves,
  records,
  refuses,
  runsOn,
  stating,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';

/** Flips a bit of the secret. bbolt has no checksum for it, and the size and time stay. */
function rot(m: Machine, file: string): void {
  execFileSync('touch', ['-r', file, `${m.root}/time`]);
  put(file, Buffer.from(readFileSync(file, 'latin1').replaceAll('first', 'firsu'), 'latin1'));
  execFileSync('touch', ['-r', `${m.root}/time`, file]);
}

function eventsOf(subject: string, name: 'parked' | 'staged'): Events {
  const file = (m: Machine): string => vaultDbNames(m.vaultDb, 'm1')[name];
  return {
    [`${subject} rots`]: (m) => rot(m, file(m)),
    [`${subject} is touched`]: (m) => utimesSync(file(m), 1, 1),
    [`${subject} is deleted`]: (m) => remove(file(m)),
    [`${subject} is written`]: (m) => writeSecret(m.files, file(m), 'later'),
    [`${subject} is put at the path`]: (m) => execFileSync('mv', [file(m), m.vaultDb]),
  };
}

function whileSourceIsRead(m: Machine, happen: () => unknown): void {
  const pending = [happen];
  beforeOpening(m, /m1-source\/log_meta$/, () => pending.pop()?.());
}

const ownEvents: Events = {
  ...eventsOf('old file', 'parked'),
  ...eventsOf('new file', 'staged'),
  // A copy of the disks has other change times, so the rest of the story is not shared.
  'no copy': (m) => (m.hasOtherState = true),
  'a minute passes': ({ world }) => (world.nowMs += 60_000),
  'a read takes an hour': (m) => whileSourceIsRead(m, () => (m.world.nowMs += 3_600_000)),
  'target will rot after its read': (m) => whileSourceIsRead(m, () => events['target rots']?.(m)),
  'source is touched': (m) => utimesSync(fileOf(m, 'source', /log_meta$/), 1, 1),
  'the proof is lost': (m) => remove(m.store.directory.proofs),
  'the disks keep no times': (m) => {
    const { stat } = { ...m.files };
    m.files.stat = async (path) => {
      const found = await stat(path);
      if (found === null) return null;
      return { kind: found.kind, bytes: found.bytes, device: found.device, inode: found.inode };
    };
  },
  'release 0.12 has validated': ({ record, store }) => {
    for (const { info } of record?.migration?.results ?? [])
      for (const key of ['fingerprint', 'provenMs', 'vaultDbDigest']) delete info[key];
    put(store.directory.record, JSON.stringify(record));
  },
};

function on(setting: Setting): ReturnType<typeof storiesOn> {
  return storiesOn((root) => new Machine(root, setting), { ...events, ...ownEvents });
}

const waits = 'at validate, no copy, at swap';
const readsNothing = stating('cuts over at once', goesTo('repoint', { digest: undefined }));
const readsAgain = stating('cuts over after a read', goesTo('repoint', { digest: /^\w{64}$/ }));

function rollsBack(reason: RegExp): Check {
  const migration = { proof: null, rollback: { by: 'quorumshift' } };
  return all(goesTo('discard', { reason }), runsOn('source', { migration }), touchesNothing);
}

const stories = on({});

stories('both copies are read again after a wait or a change of metadata [CUT-7]', {
  [`${waits}, a minute passes, swap`]: readsNothing,
  'at validate, no copy, validate, a read takes an hour, swap': readsNothing,
  [`${waits}, a minute passes, a second passes, swap`]: readsAgain,
  'at validate, no copy, validate, a minute passes, a second passes, swap': readsAgain,
  [`${waits}, clock is set back, swap`]: readsAgain,
  [`${waits}, source is touched, swap`]: readsAgain,
  [`${waits}, release 0.12 has validated, swap`]: readsAgain,
  'at validate, no copy, the disks keep no times, swap': readsAgain,
});

for (const setting of [
  { from: 'sqlite', to: 'rocksdb' },
  { from: 'rocksdb', to: 'sqlite' },
  { from: 'boltdb', to: 'wal', isInPlace: true },
  { sharesVote: 'source' },
] satisfies Setting[]) {
  on(setting)(`the validation itself changes no metadata: ${JSON.stringify(setting)} [CUT-7]`, {
    swap: readsNothing,
  });
}

stories('a difference prevents the cutover, and the good copy stays [CUT-7] [CUT-11]', {
  [`${waits}, source is written, swap`]: rollsBack(/the source changed/),
  [`${waits}, target rots, swap`]: rollsBack(/the target changed/),
  [`${waits}, target is altered, swap`]: rollsBack(/the target changed/),
  'at validate, no copy, target will rot after its read, swap': rollsBack(/the target changed/),
  [`${waits}, source is touched, target will rot after its read, swap`]: goesTo('discard'),
  [`${waits}, source is written, at ended`]: [holds('source', 12n), leaves('old')],
  [`${waits}, source is altered, at ended`]: [
    holds('source', 9n),
    leaves('old', 'old:m1-source', 'new:m1-target'),
  ],
  [`${waits}, target is written, rollback-digest`]: asks('target-lost target-behind'),
});

const copiesBack = `at validate, admit, target is written, rollback, ${waits}`;

stories('the cutover of a copy back checks the same [CUT-7]', {
  [`${copiesBack}, swap`]: readsNothing,
  [`${copiesBack}, source rots, swap`]: goesTo('copy', { reason: /the copy back changed/ }),
  [`${copiesBack}, target is written, at ended`]: holds('source', 15n),
  [`${copiesBack}, target rots, swap`]: goesTo('repoint', { reason: /copy back is complete/ }),
});

on({ policy: { approval: 'manual' } })('a window may end during the read [CUT-7]', {
  'at swap, approve, source is touched, a read takes an hour, swap': refuses('cutover.too-late'),
});

function ends(result: 'finalized' | 'rolled-back', secret = 'first'): Check {
  return stating(
    `is ${result} with the secret "${secret}"`,
    all(records({ lastEnded: { result } }), async ({ machine }) =>
      expect(await readSecret(machine.files, machine.vaultDb)).toBe(secret),
    ),
  );
}

const bothRot = `${waits}, old file rots, new file rots`;

on({ from: 'boltdb', to: 'boltdb', isInPlace: true, hasVaultDb: true, policy: { compact: true } })(
  'a vault.db that matches the proof is never given up for a damaged one [CUT-17]',
  {
    [`${waits}, swap`]: readsNothing,
    [`${waits}, new file rots, at ended`]: ends('rolled-back'),
    [`${waits}, new file is deleted, swap`]: rollsBack(/the new vault.db changed/),
    [`${waits}, old file is written, at ended`]: ends('rolled-back', 'later'),
    [`${waits}, old file rots, swap`]: goesTo('repoint', { warning: /old vault.db is damaged/ }),
    [`${waits}, old file rots, new file is touched, at ended`]: ends('finalized'),
    [`${waits}, old file rots, source is written, at ended`]: ends('rolled-back'),
    [`${waits}, old file rots, rollback, at ended`]: ends('rolled-back'),
    [`${waits}, new file rots, old file is touched, at ended`]: ends('rolled-back'),
    [`${waits}, new file rots, source is unreadable, at ended`]: ends('rolled-back'),
    [`${waits}, new file rots, source is unreadable, copy, cancel, at ended`]: ends('finalized'),
    [`${bothRot}, unfence`]: refuses('vault-db.misplaced', 'is damaged'),
    [`${bothRot}, unfence fails, old file is put at the path, at ended`]: ends(
      'rolled-back',
      'firsu',
    ),
    [`${waits}, release 0.12 has validated, swap`]: [
      readsAgain,
      goesTo('repoint', { warning: undefined }),
    ],
    [`${waits}, the proof is lost, old file is touched, swap`]: readsAgain,
  },
);
