/** `quorumshift inventory put`, through the API or on the control machine. */
import { randomUUID } from 'node:crypto';

import pc from 'picocolors';

import { readControlConfig } from '../../control/control-config-file.ts';
import { readChecked, type DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { hasCode } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { unfrozenText } from '../../core/view/freeze-view.ts';
import { lossOptions, unnamedLosses, type Losses } from '../../core/view/inventory-losses.ts';
import { keptSourceText } from '../../core/view/kept-source.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import type { ControlStoreOptions } from '../options/control-store-options.ts';
import { followedText } from '../text/followed-text.ts';
import { print, type OutputFormat } from '../text/output.ts';

interface PutOptions extends ConnectionOptions, ControlStoreOptions, Partial<Losses> {
  readonly dryRun?: boolean;
  readonly output: OutputFormat;
}

export async function put(file: string, options: PutOptions): Promise<void> {
  const { dryRun = false } = options;
  const { given, inventory } = await readChecked(families, file);
  const answer =
    (await byApi(options)?.putInventory(given, { dryRun, ...lossesOf(options) })) ??
    (await putHere(inventory, options));
  const { revision, difference, schedules = [], unfrozen = [], kept = [] } = answer;
  print(options.output, { t: 'inventory-put', file, ...answer }, () => {
    const changes = (['added', 'removed', 'changed', 'reordered'] as const).flatMap((how) =>
      difference[how]?.length ? [`${how.padEnd(8)} ${difference[how].join(', ')}`] : [],
    );
    const needed = lossOptions(unnamedLosses(answer, lossesOf(options)));
    return [
      revision === null
        ? 'nothing was changed; it would be'
        : `${pc.green('ok')}  revision ${revision.revision} is the current inventory`,
      ...(changes.length === 0 ? ['the same as the previous one'] : changes),
      ...unfrozen.map((one) => `${pc.yellow('unfrozen')} ${unfrozenText(one)}`),
      ...kept.map((one) => `${pc.yellow('kept')}     ${keptSourceText(one)}`),
      ...schedules.map(followedText),
      ...(needed === '' ? [] : [`storing it needs ${needed}`]),
    ].join('\n');
  });
  if (schedules.some(({ problem }) => problem !== null)) process.exitCode = exitCodes.needsOperator;
}

function lossesOf({ remove = [], unfreeze = [] }: PutOptions): Losses {
  const split = (names: readonly string[]): string[] => names.flatMap((one) => one.split(','));
  return { remove: split(remove), unfreeze: split(unfreeze) };
}

/**
 * Stores the inventory without the API. If a schedule follows the inventory, it connects to
 * Temporal before it stores.
 */
async function putHere(inventory: DeclaredInventory, options: PutOptions) {
  const { withControlStore } = await import('../options/control-store-options.ts');
  const { inventoryDigest } = await import('../../control/inventory/inventory-table.ts');
  const { putInventory } = await import('../../client/put-inventory.ts');
  const { askMachines } = await import('../options/ask-machines.ts');
  const { dryRun = false, controlConfig } = options;
  const content = canonicalJson(inventory);
  const [digest, by] = [inventoryDigest(content), identity()];
  return withControlStore(options, { create: false }, async (store) => {
    const replace = async () => {
      const line = { by, action: 'inventory.put', subject: 'inventory', digests: [digest] };
      const audit = async (more: { outcome?: string }): Promise<unknown> =>
        dryRun || store.audit.append({ id: randomUUID(), reason: '', ...line, ...more });
      await audit({});
      const replacement = {
        content,
        digest,
        by,
        expected: null,
        dryRun,
        losses: lossesOf(options),
      };
      const result = await putInventory(
        store,
        (hosts) => askMachines(options, hosts),
        replacement,
      ).catch(async (error: unknown) => {
        if (hasCode(error, 'inventory.loss')) await audit({ outcome: 'failed: inventory.loss' });
        throw error;
      });
      await audit({ outcome: 'done' });
      return result;
    };
    if ((await store.schedules.following()).length === 0)
      return { ...(await replace()).done, schedules: [] };
    const { withTemporal } = await import('../options/temporal-options.ts');
    const { followInventory, planFollowing } =
      await import('../../client/schedules/follow-inventory.ts');
    const config = controlConfig === undefined ? null : await readControlConfig(controlConfig);
    return withTemporal(options, async ({ client, keyDir = config?.keyDir }) => {
      const editor = { client, store, keyDir, identity: by };
      const { done, content: stored } = await replace();
      const following = dryRun
        ? planFollowing(editor, JSON.parse(stored) as DeclaredInventory)
        : followInventory(editor);
      return { ...done, schedules: await following };
    });
  });
}
