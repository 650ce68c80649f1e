/** The decisions of migrations in place and of program upgrades. stories.ts explains the tables. */
import { cpSync, readdirSync, readFileSync, renameSync, statSync, truncateSync } from 'node:fs';

import { expect } from 'vitest';

import { hasCode } from '../../core/errors.ts';
import { vaultDbNames, type VaultDbNames } from '../../storage/binding/fences/vault-db-fence.ts';
import { provenCopies } from '../../storage/binding/migration/proven-copies.ts';
import { readProof } from '../../storage/equivalence/proof.ts';
import { readSecret, writeSecret } from '../storage/families/hashicorp/vault-db-file.ts';
import { events, failWrites, fileOf, lock, put, remove } from './events.ts';
import { families, Machine, type Setting } from './machine.ts';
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
  succeeds,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';

/** The events that can happen to the file under one of the names of `vault.db`. */
function eventsOf(subject: string, name: keyof VaultDbNames): Events {
  const file = (m: Machine): string => vaultDbNames(m.vaultDb, 'm1')[name];
  return {
    [`${subject} is cut`]: (m) => truncateSync(file(m), 9000),
    [`${subject} is emptied`]: (m) => truncateSync(file(m), 0),
    [`${subject} is zeroed`]: (m) =>
      [8192, statSync(file(m)).size].forEach((size) => truncateSync(file(m), size)),
    [`${subject} is deleted`]: (m) => remove(file(m)),
    [`${subject} is written`]: (m) => writeSecret(m.files, file(m), 'later'),
    [`${subject} is locked`]: (m) => lock(m, file(m)),
    [`${subject} is moved to the path`]: (m) => renameSync(file(m), m.vaultDb),
    [`${subject} is copied to the path`]: (m) => cpSync(file(m), m.vaultDb),
  };
}

/** Keeps the file's size and inode. */
function overwrite(file: string): void {
  put(file, readFileSync(file));
}

const ownEvents: Events = {
  ...eventsOf('vault.db', 'path'),
  ...eventsOf('old file', 'parked'),
  ...eventsOf('new file', 'staged'),
  ...eventsOf('retired file', 'retired'),
  'old file is retired': (m) => {
    const { parked, retired } = vaultDbNames(m.vaultDb, 'm1');
    renameSync(parked, retired);
  },
  'log is retired': (m) =>
    renameSync(m.locate('source'), `${m.paths('source')[0]}.quorumshift-retired-m1`),
  'the log cannot be fenced': (m) => failWrites(m, /raft\.quorumshift-fence/),
  'raft.db is overwritten': (m) => overwrite(fileOf(m, 'source', /raft\.db$/)),
  'vault.db is overwritten': (m) => overwrite(m.vaultDb),
  'a failed start will be repeated': async (m) => {
    // A copy of the disks has other inodes.
    m.hasOtherState = true;
    m.world.hooks = { start: { exec: ['false'] } };
    const error = await m.step('start-back').catch((thrown: unknown) => thrown);
    if (!hasCode(error, 'hook.failed')) throw new Error('the start has not failed');
    m.world.hooks = {};
    m.world.request = { onlyIfFiles: String(error.details['files']) };
  },
  'a storage host has it': (m) => put(m.store.directory.lock),
};

function on(setting: Setting): ReturnType<typeof storiesOn> {
  return storiesOn((root) => new Machine(root, { isInPlace: true, ...setting }), {
    ...events,
    ...ownEvents,
  });
}

/** The names at which `verify` finds the source and the target of the proof. */
function proofLeadsTo(...names: readonly (string | undefined)[]): Check {
  return all(
    succeeds,
    async ({
      machine: {
        files,
        store: { directory },
      },
    }) => {
      const proof = await readProof(
        files,
        `${directory.proofs}/${readdirSync(directory.proofs)[0]}`,
      );
      const copies = proof && (await provenCopies({ files, families }, proof));
      expect(
        [copies?.source, copies?.target].map((uris) =>
          uris?.log.split('/old/')[1]?.replace('.quorumshift-', ':'),
        ),
      ).toEqual(names);
    },
  );
}

const compaction = on({ from: 'boltdb', to: 'boltdb', policy: { compact: true } });
const fencing = 'at soak, rollback, at rollback-fence';
const deciding = `${fencing}, at rollback-digest`;
const restored = 'at fence, source is backed up, at soak, source is restored';

compaction('two copies at one path are told apart [CUT-9] [CUT-15]', {
  'at fence, at look, source is locked, look': goesTo('stop-again', { holders: /lock on/ }),
  'at fence, at look, source loses its fences, copy': refuses('fence.unexpected'),
  'at repoint, repoint': [
    proofLeadsTo('raft:m1-source', 'raft:m1-target'),
    fences('source', 'directory', 'm1-source'),
  ],
  'at repoint, source is deleted, repoint': proofLeadsTo(undefined, 'raft:m1-target'),
  'at repoint, source is unfenced by hand, source is written, repoint': refuses('target.damaged'),
  'at repoint, source loses its fences, source starts empty, repoint': asks('source-lost'),
  'at repoint, source loses its fences, source starts empty, repoint fails, accept source-lost, admit':
    [fails('fence.unexpected'), leaves('old', 'old:m1-source', 'old:m1-target')],
  'at repoint, target is unfenced by hand, repoint': goesTo('admit', { warning: undefined }),
  'at repoint, target is unfenced by hand, start': leaves('old', 'old:m1-source'),
  'at repoint, admit': [
    goesTo('start', { savedBytes: expect.any(Number) }),
    proofLeadsTo('raft:m1-source', 'raft'),
  ],
  'at soak, finalize': [
    goesTo('ended', { source: 'deleted' }),
    leaves('old'),
    proofLeadsTo(undefined, 'raft'),
  ],
  'at soak, source is deleted, finalize': goesTo('ended', { source: 'not found' }),
  'at soak, source is deleted, target gets an older stamp, finalize': refuses(
    'fence.unexpected',
    'not the target',
  ),
  'at soak, target is locked, node runs, finalize': goesTo('ended', { source: 'deleted' }),
  'at soak, source gets a stray file, finalize': [
    goesTo('ended', { reason: /backup/ }),
    proofLeadsTo('raft:retired-m1', 'raft'),
  ],
  [`${restored}, finalize`]: refuses('fence.unexpected', 'not the target'),
  [`${restored}, rollback, accept target-lost, rollback-fence`]: leaves('old:m1-source'),
  [`${fencing}, source is deleted, rollback-fence`]: leaves('old:m1-target'),
  [`${fencing}, target is deleted, rollback-fence`]: fences('target', 'nothing', 'm1-target'),
  [`${deciding}, at ended`]: [holds('source', 9n), leaves('old'), proofLeadsTo('raft', undefined)],
  [`${deciding}, target is written, at ended`]: [
    holds('source', 12n),
    leaves('old', 'old:m1-source', 'old:m1-target'),
  ],
  [`${deciding}, target is written, copy, cancel, admit`]: [
    holds('target', 12n),
    leaves('old', 'old:m1-source'),
  ],
  [`${deciding}, source loses its fences, source starts empty, rollback-digest`]:
    looksAgain(/not fenced/),
  [`${deciding}, source loses its fences, source starts empty, rollback-fence`]: leaves(
    'old:m1-found',
    'old:m1-source',
    'old:m1-target',
  ),
  [`${deciding}, at repoint-back, source is unfenced by hand, repoint-back`]: goesTo('unfence', {
    warning: undefined,
  }),
  [`${deciding}, at repoint-back, source is unreadable, rollback-fence`]: records({
    primary: { parkedTag: 'm1-source' },
  }),
  [`${deciding}, at repoint-back, target gets a stray file, at ended`]: leaves(
    'old',
    'old:m1-target',
  ),
  'at soak, finalize is killed, finalize': goesTo('ended', { source: 'deleted' }),
  'at soak, another migration found damage, source is deleted, finalize': goesTo('ended', {
    source: 'not found',
  }),
});

compaction('a repair by hand is left alone [AVAIL-3] [AVAIL-4]', {
  'at fence, source gets peers.json, fence': refuses('replica.changed-by-hand'),
  'at fence, source gets peers.json, rollback': goesTo('discard'),
  'at soak, target gets peers.json, rollback': refuses('replica.changed-by-hand'),
  'at soak, target gets peers.json, finalize': refuses('replica.changed-by-hand'),
  'at soak, target gets peers.json, adopt': refuses('replica.cannot-adopt', 'peers.json'),
  'at soak, target loses raft.db, automatic rollback': refuses(
    'replica.changed-by-hand',
    'were removed',
  ),
  'at soak, target loses raft.db, rollback': goesTo('rollback-stop'),
  'at soak, target gets a stray file, rollback': refuses('rollback.refused'),
  'at soak, rollback, target gets a stray file, rollback-stop': refuses('rollback.refused'),
  'at repoint, target gets a stray file, rollback, rollback-stop': goesTo('rollback-fence'),
  [`${deciding}, target gets a stray file, rollback-digest`]: refuses('instance.stray-file'),
  'at soak, a storage host has it, adopt': records({ migration: null }),
  'at soak, finalize, a storage host has it, adopt': refuses(
    'replica.cannot-adopt',
    'storage host',
  ),
});

const guards = (...names: readonly string[]): Check =>
  all(succeeds, ...names.map((name) => hasFile(`old/raft/${name}`, 'Do not remove')));

on({ to: 'sqlite' })('the enclosing directory moves, with guards and without a loss [CUT-15]', {
  'at soak, finalize': [guards('log', 'raft_meta', 'snapshot'), leaves('old'), holds('target', 9n)],
  'at soak, source gets a stray file, finalize': [
    goesTo('ended', { reason: /holds backup$/ }),
    leaves('old', 'old:retired-m1'),
  ],
  'at soak, rollback, at repoint-back, at ended': [
    leaves('old'),
    holds('source', 9n),
    proofLeadsTo('raft/log', 'raft'),
  ],
  'at soak, rollback, at repoint-back, target gets a stray file, at ended': leaves(
    'old',
    'old:m1-target',
  ),
  'at soak, rollback, at repoint-back, source is unfenced by hand, repoint-back': goesTo(
    'unfence',
    { reason: /stopped again/ },
  ),
});

on({ from: 'wal', to: 'local' })('a node that is still set to wal finds guards [CUT-15]', {
  'admit is killed, admit': [guards('wal', 'raft.db'), holds('target', 9n)],
});

on({ from: 'boltdb', to: 'wal' })(
  'a node that was reverted by hand is adopted as it is [AVAIL-4]',
  {
    'at soak, adopt': records({ primary: { uris: { log: expect.stringMatching(/^wal:/) } } }),
    'at soak, source is unfenced by hand, adopt': records({
      primary: { uris: { log: expect.stringMatching(/^boltdb:/) } },
    }),
  },
);

on({ from: 'boltdb', to: 'boltdb', mode: 'binary' })(
  'an upgrade starts on no less than it stopped [CUT-12] [CUT-14]',
  {
    'at start, start': goesTo('probe'),
    'at start, source is unmounted, start': refuses('location.missing'),
    'at start, source is emptied, start': refuses('migration.no-copy'),
    'at start, source loses an entry, start': asks('source-behind'),
    'at start, source loses an entry, accept source-behind, start': goesTo('probe'),
    'at start, source loses raft.db, rollback': refuses('replica.changed-by-hand'),
    'at start, source is unmounted, rollback': goesTo('rollback-stop'),
    'at start, rollback, at start-back, source loses an entry, start-back': asks('source-behind'),
    'at start, at soak, probe is broken, finalize': [
      records({ generation: 0, migration: null }),
      leaves('old'),
    ],
    'source is locked, stop': goesTo('replace', { sourceState: undefined }),
  },
);

const vaultSetting = { from: 'boltdb', to: 'boltdb', hasVaultDb: true };
const vault = on({ ...vaultSetting, policy: { compact: true } });
const retiredFile = 'old/vault.db.quorumshift-retired-m1';

function hasSecret(secret: string): Check {
  return stating(
    `has the ${secret} secret`,
    all(succeeds, async ({ machine }) =>
      expect(await readSecret(machine.files, machine.vaultDb)).toBe(secret),
    ),
  );
}

for (const [change, vaultDb, secret] of [
  ['a second passes', 'new', 'first'],
  ['new file is cut', 'old', 'first'],
  ['new file is deleted', 'old', 'first'],
  ['old file is cut', 'new', 'first'],
  ['old file is deleted', 'new', 'first'],
  ['old file is retired', 'new', 'first'],
  ['vault.db is deleted', 'new', 'first'],
  ['old file is moved to the path', 'old', 'first'],
  ['old file is written', 'old', 'later'],
] as const) {
  vault('Vault starts on the current contents of vault.db [CUT-17]', {
    [`at validate, at admit, ${change}, admit`]: [goesTo('start', { vaultDb }), hasSecret(secret)],
    [`at validate, at swap, rollback, at unfence, ${change}, unfence`]: hasSecret(secret),
  });
}

vault('vault.db is never replaced by an older or unproven file [CUT-17]', {
  'at fence, vault.db is emptied, fence': refuses('vault-db.misplaced', 'an empty file'),
  'at fence, the log cannot be fenced, fence fails, old file is copied to the path, fence': refuses(
    'vault-db.misplaced',
    'replaced its fence',
  ),
  'at fence, fence, old file is locked, look': goesTo('stop-again', { holders: /vault\.db/ }),
  'at fence, fence, rollback, start-back': hasSecret('first'),
  'at validate, new file is written, validate': [
    goesTo('discard', { reason: /differs/ }),
    touchesNothing,
  ],
  'at validate, new file is written, at ended': [
    hasSecret('first'),
    hasFile('old/vault.db.quorumshift-m1-target', null),
  ],
  'at validate, old file is cut, unfence': refuses('vault-db.misplaced', 'an unproven copy'),
  'at validate, old file is deleted, new file is moved to the path, rollback, unfence':
    hasSecret('first'),
  'at validate, at swap, rollback, at unfence, unfence': [succeeds, hasFile(retiredFile, null)],
  'at validate, at admit, vault.db is deleted, vault.db is written, admit': refuses(
    'vault-db.misplaced',
    'm1-source',
  ),
  'at validate, at admit, old file is retired, vault.db is deleted, vault.db is written, admit':
    refuses('vault-db.misplaced', 'm1-target'),
  'at validate, at admit, old file is retired, new file is moved to the path, vault.db is written, admit':
    goesTo('start', { vaultDb: 'new' }),
  'at start, vault.db is cut, start': refuses('vault-db.misplaced'),
  'at start, vault.db is deleted, start': refuses('vault-db.misplaced', 'nothing is there'),
  'at start, retired file is copied to the path, start': refuses(
    'vault-db.misplaced',
    'the retired file',
  ),
  'at start, at soak, retired file is moved to the path, rollback': refuses('rollback.refused'),
  'at start, at soak, vault.db is cut, finalize': refuses('vault-db.misplaced'),
  'at start, at soak, vault.db is zeroed, allow unhealthy-node, finalize':
    refuses('vault-db.misplaced'),
  'at start, at soak, finalize': [hasSecret('first'), hasFile(retiredFile, null)],
  'at start, at soak, finalize begins, log is retired, finalize': [succeeds, hasFile(retiredFile)],
  'at start, at soak, vault.db is written, target is written, rollback, at admit, at ended': [
    hasSecret('later'),
    hasFile(retiredFile, null),
  ],
  'at start, at soak, vault.db is written, target is written, rollback, at admit, vault.db is cut, admit':
    refuses('vault-db.misplaced'),
  'at start, at soak, vault.db is written, target is written, rollback, at admit, start, vault.db is cut, probe':
    [succeeds, hasFile(retiredFile)],
  'at start, at soak, vault.db is zeroed, vault.db is locked, allow unhealthy-node, finalize':
    goesTo('ended'),
  'at validate, at admit, new file is deleted, start': hasSecret('first'),
});

const repeating = 'at validate, rollback, at start-back, a failed start will be repeated';
const isRepaired = refuses('start.not-repeated', 'its files have changed');

vault('a failed start is repeated only on untouched files [AVAIL-3]', {
  [`${repeating}, start-back`]: goesTo('probe-back'),
  [`${repeating}, raft.db is overwritten, start-back`]: isRepaired,
  [`${repeating}, vault.db is overwritten, start-back`]: isRepaired,
  [`${repeating}, source gets peers.json, start-back`]: isRepaired,
  [`${repeating}, node runs, start-back`]: refuses('start.not-repeated', 'may have a process'),
});

on({ ...vaultSetting, policy: { compact: true, deleteSource: false } })(
  'the old vault.db stays with the old log [CUT-17]',
  {
    finalize: [succeeds, hasFile(retiredFile)],
  },
);
