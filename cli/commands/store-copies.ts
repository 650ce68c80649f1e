/** `quorumshift backup`, `restore` and `move-store`: copies of the whole control store. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';

import { verifyStore, type AuditVerdict } from '../../control/audit/audit-verification.ts';
import { checkBackup } from '../../control/backup/backup-file.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { fail } from '../../core/errors.ts';
import { countText } from '../../core/text/amount-text.ts';
import { identity } from '../connection/identity.ts';
import {
  storeLocationOf,
  withControlStore,
  type ControlStoreOptions,
} from '../options/control-store-options.ts';
import { oneLine, print, type OutputFormat } from '../text/output.ts';

interface CopyOptions extends ControlStoreOptions {
  readonly output: OutputFormat;
}

export async function backup(given: string, options: CopyOptions): Promise<void> {
  const file = resolve(given);
  await withControlStore(options, { create: false }, async (store) => {
    const summary = await store.copies.backup(file);
    print(
      options.output,
      { t: 'backup', file, ...summary },
      () => `wrote ${countText(summary.rows, 'row')} of ${store.place} to ${file}`,
    );
    await requireIntact(store);
  });
}

export async function restore(
  given: string | undefined,
  options: CopyOptions & { readonly inPlace?: boolean; readonly reason?: string },
): Promise<void> {
  const { inPlace = false, reason = '' } = options;
  if (inPlace === (given !== undefined)) {
    throw fail('usage.invalid', { reason: 'give either a backup file or --in-place' });
  }
  const file = given === undefined ? null : resolve(given);
  // Before a store is created for it.
  if (file !== null) checkBackup(file);
  await withControlStore(options, { create: !inPlace }, async (store) => {
    await store.copies.restore({ file, by: identity(), reason });
    const { restores } = await requireIntact(store);
    const suspended = (await store.tokens.list())
      .filter(({ suspendedAt, revokedAt }) => suspendedAt !== null && revokedAt === null)
      .map(({ name }) => name);
    print(options.output, { t: 'restored', store: store.place, restores, suspended }, () =>
      [
        `restored ${store.place}`,
        ...restores.map((one) => `audit line ${one.line}: ${oneLine(one.reason)}`),
        ...(suspended.length === 0
          ? []
          : [
              `suspended tokens: ${suspended.join(', ')}`,
              'confirm those that were not revoked since: quorumshift token confirm <name>...',
            ]),
        'later freezes are lost, and lifted ones may be back: quorumshift freeze list',
        'start the control plane, then look for rollouts that wait: quorumshift fleet list',
      ].join('\n'),
    );
  });
}

export async function moveStore(options: CopyOptions): Promise<void> {
  if ((await storeLocationOf(options)).postgres == null) {
    const reason =
      'add "postgres" to the control plane’s configuration, and name that file with --control-config instead of --control-dir';
    throw fail('usage.invalid', { reason });
  }
  await withControlStore(options, { create: true, isMoving: true }, async (store) => {
    const { controlDir: from, place: to } = store;
    const summary = await store.copies.takeOver();
    print(options.output, { t: 'moved', from, to, ...summary }, () =>
      [
        `moved ${countText(summary.rows, 'row')} from ${from} to ${to}, and read them back`,
        'the SQLite store now refuses every process: restart the API and the control workers',
      ].join('\n'),
    );
    await store.audit.append({
      id: `move/${randomUUID()}`,
      by: identity(),
      action: 'store.move',
      subject: 'store',
      reason: `from ${from} to ${to}`,
      digests: [summary.sha256],
    });
    await requireIntact(store);
  });
}

/** A copy of a damaged log is still made, but the command must not look like a success. */
async function requireIntact(store: ControlStore): Promise<AuditVerdict> {
  const verdict = await verifyStore(store);
  if (verdict.problem === null) return verdict;
  throw fail('audit.broken', { place: store.place, reason: verdict.problem });
}
