/** Whether the command that deletes kept copies is printed, and what it deletes. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { dirname, join } from 'node:path';

import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';

import { deletionLines } from '../../cli/text/kept-text.ts';
import { wrapAtWords } from '../../cli/watch/fit-lines.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import { measureKept } from '../../remote/machine/kept-copies.ts';
import { createBoltFile } from '../../storage/families/hashicorp/bbolt/bolt-writer.ts';
import { DiskUsage } from '../../storage/files/disk-usage.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { runCli } from '../cli/run-cli.ts';
import { mayMount } from '../setup/may-mount.ts';
import {
  opened,
  scratch,
  unpack,
  writeVaultDb,
} from '../storage/families/hashicorp/raft-directories.ts';
import { unpackFixture } from '../storage/families/local/braft-fixtures.ts';

interface Server {
  readonly raft: string;
  readonly copy: string;
  readonly vaultDb: string;
}

const tag = '.quorumshift-m1-source';
const recursive = { recursive: true };

const fixtures = {
  consul: 'boltdb-consul-1.7-gap',
  truncated: 'wal-truncated',
  vault: 'wal-vault-killed',
};

/** A server after a rollback. */
async function rolledBack(program: keyof typeof fixtures, into?: string): Promise<Server> {
  const raft = await unpack(fixtures[program], into);
  const vaultDb = join(dirname(raft), 'vault.db');
  if (program === 'vault') {
    const { lastIndex } = await opened(`wal://${raft}?snapshots=external`, (one) => one.state());
    await writeVaultDb(raft, Number(lastIndex));
    await fs.cp(vaultDb, vaultDb + tag);
  }
  await fs.cp(raft, raft + tag, recursive);
  return { raft, copy: raft + tag, vaultDb };
}

async function advice({ raft, vaultDb }: Server): Promise<string> {
  const copies = await measureKept([raft, vaultDb], new DiskUsage(nodeFileLayer));
  return deletionLines(copies).join('\n');
}

async function deleteAsAdvised(server: Server): Promise<void> {
  const [, command = 'false'] = /sudo (rm .*)/.exec(await advice(server)) ?? [];
  execFileSync('bash', ['-c', command]);
}

async function replaceByLink(path: string, target: string): Promise<void> {
  await fs.rm(path, recursive);
  await fs.symlink(target, path);
}

async function overwrite(path: string, from: number): Promise<void> {
  await fs.writeFile(path, (await fs.readFile(path)).fill(0xff, from));
}

const unsound = 'may not start on its own storage';
const inUse = 'the server uses a file in';

type Row = readonly [string, keyof typeof fixtures, (server: Server) => Promise<unknown>, string];

const withheld: readonly Row[] = [
  [
    'has lost its snapshots',
    'consul',
    ({ raft }) => fs.rm(join(raft, 'snapshots'), recursive),
    unsound,
  ],
  [
    'has a damaged snapshot',
    'consul',
    async ({ raft }) => {
      for (const name of await fs.readdir(join(raft, 'snapshots')))
        await overwrite(join(raft, 'snapshots', name, 'state.bin'), 10);
    },
    unsound,
  ],
  ['has an unreadable log', 'consul', ({ raft }) => overwrite(join(raft, 'raft.db'), 0), unsound],
  ['has lost its log', 'consul', ({ raft }) => fs.rm(join(raft, 'raft.db')), unsound],
  [
    'has lost the snapshot at which its log begins',
    'truncated',
    ({ raft }) => fs.rm(join(raft, 'snapshots'), recursive),
    unsound,
  ],
  ['has lost its vault.db', 'vault', ({ vaultDb }) => fs.rm(vaultDb), unsound],
  [
    'has a vault.db that is cut short',
    'vault',
    ({ vaultDb }) => fs.truncate(vaultDb, 8192),
    unsound,
  ],
  [
    'has an empty vault.db',
    'vault',
    async ({ vaultDb }) => {
      await fs.rm(vaultDb);
      await createBoltFile(nodeFileLayer, vaultDb);
    },
    unsound,
  ],
  ['is a link to the copy', 'consul', ({ raft, copy }) => replaceByLink(raft, copy), inUse],
  [
    'has a vault.db that is a link to the copy',
    'vault',
    ({ vaultDb }) => replaceByLink(vaultDb, vaultDb + tag),
    inUse,
  ],
  [
    'has a link into the copy, deep in its snapshots',
    'consul',
    async ({ raft, copy }) => {
      const [name = ''] = await fs.readdir(join(raft, 'snapshots'));
      const file = join('snapshots', name, 'state.bin');
      await replaceByLink(join(raft, file), join(copy, file));
    },
    inUse,
  ],
  [
    'reaches its snapshots through a link in the copy',
    'consul',
    async ({ raft, copy }) => {
      const elsewhere = join(dirname(raft), 'disk');
      await fs.rename(join(raft, 'snapshots'), elsewhere);
      await replaceByLink(join(copy, 'snapshots'), elsewhere);
      await fs.symlink(`../raft${tag}/snapshots`, join(raft, 'snapshots'));
    },
    inUse,
  ],
  [
    'has the same log file as the copy',
    'consul',
    async ({ raft, copy }) => {
      await fs.rm(join(raft, 'raft.db'));
      await fs.link(join(copy, 'raft.db'), join(raft, 'raft.db'));
    },
    inUse,
  ],
  [
    'still has the log of the copy open',
    'consul',
    async ({ copy }) => {
      const log = await fs.open(join(copy, 'raft.db'));
      const server = spawn('cat', { argv0: 'consul', stdio: ['pipe', 'pipe', 'ignore', log.fd] });
      onTestFinished(() => void server.kill());
      server.stdin?.write('up');
      await once(server.stdout ?? server, 'data');
      await log.close();
    },
    inUse,
  ],
];

describe('the command that deletes kept copies [CUT-18]', () => {
  test.for(withheld)('is withheld if the server %s', async ([, program, event, reason]) => {
    const server = await rolledBack(program);
    expect(await advice(server)).toContain('rm -r');
    await event(server);
    const text = await advice(server);
    expect(text).not.toContain('rm -r');
    expect(text).toContain(reason);
  });

  test.skipIf(!mayMount())(
    'is withheld if the copy is mounted on the server’s directory',
    async () => {
      const { raft, copy } = await rolledBack('consul');
      const script = 'mount --bind "$1" "$2" && "$3" bin/quorumshift.mjs inspect "$2"';
      const words = ['--mount', 'sh', '-c', script, 'sh', copy, raft, process.execPath];
      const text = execFileSync('unshare', words, { encoding: 'utf8' });
      expect(text).not.toContain('rm -r');
      expect(text).toContain(inUse);
    },
  );

  test('is withheld if a node of braft has lost its snapshot', async () => {
    const node = join(await scratch(), 'node');
    unpackFixture('snapshot-replaced-1', node);
    await fs.cp(join(node, 'log'), join(node, `log${tag}`), recursive);
    const said = async () => (await runCli(['inspect', node])).stdout.toString();
    expect(await said()).toContain('rm -r');
    await fs.rm(join(node, 'snapshot'), recursive);
    expect(await said()).toMatch(/^(?!.*rm -r).*may not start/s);
  });

  test('takes only the names that a migration makes', async () => {
    const server = await rolledBack('vault');
    const named = (tags: string) =>
      tags.split(' ').map((one) => `${server.vaultDb}.quorumshift-${one}`);
    const ours = named(
      'retired-m0 m1-target m1-target-1_2_3 m1-again-1_2_3 m1-reversal-1_2 m1-found-1_2 m0-source.trash-m0',
    );
    const theirs = named('backup m1-source.bak m1-source-old old.quorumshift-m1-source host');
    for (const path of [...ours, ...theirs]) await fs.cp(server.vaultDb, path);
    await deleteAsAdvised(server);
    expect([server.copy, ...ours, ...theirs].filter((path) => existsSync(path))).toEqual(theirs);
  });

  test.for(['a  b', 'a\tb', 'a\nb', 'a\u00A0b'])(
    'deletes in %j, and not beside it',
    async (name) => {
      const root = await scratch();
      const neighbor = await rolledBack('consul', join(root, 'a b'));
      const server = await rolledBack('consul', join(root, name));
      await deleteAsAdvised(server);
      expect([server.copy, neighbor.copy].map((path) => existsSync(path))).toEqual([false, true]);
    },
  );
});

test('a printed word means the same after its message is put on one line, or wrapped', () => {
  const unit = fc.constantFrom(...'a1 \'"\\$*\t\n\u001B\u00A0\u2028é'.split(''), '  ');
  const texts = fc.sample(fc.string({ unit }), 300);
  const command = oneLine(`printf '%s\\0' ${texts.map((text) => printedWord(text)).join(' ')}`);
  const printed = execFileSync('bash', ['-c', command], { encoding: 'utf8' });
  expect(printed.split('\0').slice(0, -1)).toEqual(texts);
  for (const word of texts.map((text) => printedWord(text)))
    expect(wrapAtWords(`run chown root ${word} there`, 20)).toContain(word);
});
