/** Preflight: checks in the record that the replica is free for this migration. */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { isSameInstance } from '../../storage/binding/fences/parking.ts';
import { rivalInstance } from '../../storage/binding/locations/changed-storage.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { recordStore, type AgentContext } from '../agent-context.ts';
import type { Addressee } from '../contract.ts';
import { requireFree } from '../control/take-replica.ts';
import { changedByHand } from '../steps/checks/repair-checks.ts';
import type { Check } from './findings.ts';

export interface PreflightRequest extends Addressee {
  readonly input: MigrationInput;
}

const freeLimit = 'the source is its primary, and no other replica uses the source or the target';

/**
 * Checks that the replica is on its source and not yet on its target, as far as its machine knows.
 * If not, this is the only finding, because the other checks would not describe the replica.
 */
export async function checkPrimary(
  context: AgentContext,
  { replica, input }: PreflightRequest,
  check: Check,
): Promise<boolean> {
  const { files, families } = context;
  const { source, target } = input;
  // An unreadable record is a separate finding.
  const record = await recordStore(context, { replica })
    .read()
    .catch(() => null);
  if (record !== null && record.migration !== null) return true;
  const uris = record?.primary.uris ?? source;
  const rival = record && (await rivalInstance(context, uris));
  if (rival !== null) {
    const found = `it is now ${families.familyOf(rival).name}, not ${families.familyOf(uris).name}`;
    const error = changedByHand(context, { replica, found });
    return check('replica free', freeLimit, () => Promise.reject(error));
  }
  const isThere =
    input.policy.compact !== true &&
    (await isSameInstance(context, uris, target)) &&
    (await families
      .familyOf(target)
      .occupied(target, { files })
      .catch(() => null)) !== null;
  if (!isThere && (await isSameInstance(context, uris, source))) return true;
  return check('replica free', freeLimit, async () => {
    if (!isThere) return requireAtSource(context, { replica, input }, uris);
    const names = { replica: replicaText(replica), target: instanceText(target) };
    throw fail('replica.moved-already', names);
  });
}

async function requireAtSource(
  context: AgentContext,
  { replica, input }: Pick<PreflightRequest, 'replica' | 'input'>,
  primary: InstanceUris,
): Promise<string> {
  const at = instanceText(primary);
  if (await isSameInstance(context, primary, input.source)) return at;
  const source = instanceText(input.source);
  throw fail('replica.elsewhere', { replica: replicaText(replica), source, primary: at });
}

export async function checkRecord(
  context: AgentContext,
  request: PreflightRequest,
  check: Check,
): Promise<void> {
  const { files, families } = context;
  const { input } = request;
  await check('replica free', freeLimit, async () => {
    await requireFree(context, input);
    const record = await recordStore(context, request).read();
    if (record?.migration === null) await requireAtSource(context, request, record.primary.uris);
    return requireUnowned(record, input);
  });
  await check('record up to date', 'no instance is newer than the binding record', async () => {
    const record = await recordStore(context, request).read();
    const { replica, source, target } = input;
    await requireNotNewer({ files, families, replica, record, named: [source, target] });
    return `generation ${record?.generation ?? 0}`;
  });
}

function requireUnowned(record: BindingRecord | null, input: MigrationInput): string {
  if (record === null) return 'no record yet';
  const { migration } = record;
  if (migration !== null && migration.id !== input.migrationId) {
    throw new Error(`migration ${migration.id} owns it, in phase ${migration.phase}`);
  }
  return `generation ${record.generation}`;
}
