/**
 * A separate process that opens instances read-only while the storage host writes them, and prints
 * what a restart would find. reopen-check.ts runs it. It must be separate because closing a file
 * releases all POSIX locks that SQLite holds on that file in the same process.
 *
 * It closes no instance, and exits by killing itself. On closing, SQLite deletes a write-ahead log
 * that held no commit when it was opened, even on a read-only connection. The storage host's log is
 * in that state for a moment after each checkpoint, and the storage host would keep writing to the
 * deleted file.
 */
import { hasCode, messageOf } from '../../core/errors.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { withFamilyModules } from '../../storage/families/family-modules.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { auditedVariable, peeksVariable, reachOf, type Reopened } from './reopen-check.ts';

// Exit with the parent storage host.
process.stdin.once('end', endNow);
process.stdin.resume();
process.stdin.unref();

/** The storage host holds the instances' locks. */
const files: FileLayer = { ...nodeFileLayer, lock: async () => ({ release: async () => {} }) };

/** The storage host may replace a snapshot or a log file while this process opens it. */
const attempts = 4;

const families = await withFamilyModules(defaultFamilies(), process.argv.slice(3));
const found: Reopened[] = [];
for (const uris of JSON.parse(process.argv[2] ?? '') as InstanceUris[]) {
  let last = await reopen(uris).catch(failed);
  for (let attempt = 1; attempt < attempts && last.problem !== undefined; attempt += 1) {
    last = await reopen(uris).catch(failed);
  }
  found.push(last);
}
process.stdout.write(`\n${JSON.stringify(found)}\n`, endNow);

function endNow(): void {
  process.kill(process.pid, 'SIGKILL');
}

async function reopen(uris: InstanceUris): Promise<Reopened> {
  const peeks = process.env[peeksVariable] === 'true';
  const isAudited = (JSON.parse(process.env[auditedVariable] ?? '[]') as string[]).includes(
    uris.log,
  );
  const context = { files, readsAll: true, skipsStrayFiles: true, peeks, isAudited };
  const instance = await families.open(uris, 'read-only', context);
  if (instance.hazards.length > 0) return { problem: instance.hazards.join('; ') };
  await openSnapshotFiles(instance);
  return { reach: reachOf(instance.state()) };
}

async function openSnapshotFiles({ snapshots }: Instance): Promise<void> {
  const snapshot = await snapshots.latest();
  if (snapshot === null) return;
  try {
    for (const { path } of snapshot.files) {
      const parts = snapshot.read(path)[Symbol.asyncIterator]();
      await parts.next();
      await parts.return?.();
    }
  } finally {
    await snapshot.close();
  }
}

/**
 * Reports a failed opening. A store that groups share has its own lock, so failing to open it
 * proves nothing.
 */
function failed(error: unknown): Reopened {
  if (hasCode(error, 'instance.stray-file')) {
    const { path = '', reason = '' } = error.details;
    return { stray: { path, reason } };
  }
  return hasCode(error, 'instance.locked') ? {} : { problem: messageOf(error) };
}
