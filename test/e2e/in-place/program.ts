/**
 * A Raft program with one fixed directory, which runs as a user of its own: `program.js ROOT`. It
 * opens `ROOT/data/raft` in the family that `ROOT/run/setting` names, and keeps its files private.
 * If `ROOT/run/write` exists, it appends an entry. `ROOT/run/ready` then holds its last index.
 */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';

import { loadFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { command, familyModule, service } from './program-parts.ts';

const [root = ''] = process.argv.slice(2);
const families = await loadFamilies([familyModule]);
process.setgroups?.([]);
process.setgid?.(service.gid);
process.setuid?.(service.uid);
process.umask(0o077);

const uris = families.expand(`${readFileSync(`${root}/run/setting`, 'utf8')}://${root}/data/raft`);
const isNew = existsSync(`${root}/run/new`);
const instance = await families.open(uris, isNew ? 'create' : 'read-write', { files });
if (existsSync(`${root}/run/write`)) {
  await applyToInstance(instance, command(instance.state().lastIndex + 1n));
}
for (const order of ['new', 'write']) rmSync(`${root}/run/${order}`, { force: true });
const running = setInterval(() => {}, 60_000);
process.once('SIGTERM', () => void instance.close().then(() => clearInterval(running)));
writeFileSync(`${root}/run/ready.tmp`, String(instance.state().lastIndex));
renameSync(`${root}/run/ready.tmp`, `${root}/run/ready`);
