/** `quorumshift inventory update`: writes the members' current locations into the file. */
import pc from 'picocolors';

import { presentSources, type PresentSources } from '../../client/current-sources.ts';
import { withSources } from '../../control/inventory/inventory-edit.ts';
import { parseInventory, readInventoryText } from '../../control/inventory/inventory-file.ts';
import { replaceInventory } from '../../control/inventory/replace-inventory.ts';
import { selectClusters } from '../../control/rollouts/rollout-input.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { askMachines } from '../options/ask-machines.ts';
import { selectionOf, type SelectionOptions } from '../options/cluster-selection.ts';
import { shareWithDev } from '../options/dev-inventory.ts';
import { exitCodeOf, type UpdateOutput } from '../options/update-output.ts';
import { followedText } from '../text/followed-text.ts';
import { print } from '../text/output.ts';

interface UpdateOptions extends SelectionOptions, ConnectionOptions {
  readonly dryRun?: boolean;
  readonly output: UpdateOutput;
}

export async function update(file: string | undefined, options: UpdateOptions): Promise<void> {
  if (file === undefined) return updateStored(options);
  const { dryRun = false, output } = options;
  const plane = byApi(options);
  const before = await readInventoryText(file);
  const whole = parseInventory(families, before.text, file);
  const inventory = selectClusters(whole, selectionOf(options));
  const members = inventory.clusters.flatMap((cluster) => cluster.members);
  const hosts = [...new Set(members.map(({ host }) => host))].toSorted();
  const asked = await askMachines(options, hosts);
  const present = presentSources(families, inventory, asked);
  const { moved, unsettled } = present;
  const sources = new Map(moved.map(({ replica, to }) => [replica, to]));
  const text = withSources(families, { text: before.text, file, sources });
  const written = !dryRun && (text !== before.text || output.file !== null);
  if (written) await replaceInventory({ file, before, text, output: output.file });
  const isCurrent = written && plane === null && output.file === null;
  if (isCurrent) await shareWithDev(parseInventory(families, text, file), options);
  const result = { t: 'inventory-update', file: output.file ?? file, written, moved, unsettled };
  print(output.format, result, () => resultText(present, result));
  setExitCode(present);
}

/** Updates the API's current inventory. @throws `usage.invalid` */
async function updateStored(options: UpdateOptions): Promise<void> {
  const { dryRun = false, output } = options;
  const plane = byApi(options);
  if (plane === null || output.file !== null) {
    const reason = 'name the inventory file, or use --api to update the current inventory in place';
    throw fail('usage.invalid', { reason });
  }
  const answer = await plane.updateInventory(selectionOf(options), { dryRun });
  const written = answer.revision !== null;
  print(output.format, { t: 'inventory-update', written, ...answer }, () =>
    [
      resultText(answer, { file: 'the current inventory', written }),
      ...(answer.schedules ?? []).map(followedText),
    ].join('\n'),
  );
  setExitCode(answer);
  if (answer.schedules?.some(({ problem }) => problem !== null))
    process.exitCode = exitCodes.needsOperator;
}

function setExitCode({ unsettled }: PresentSources): void {
  const codes = unsettled.map(({ kind }) => exitCodeOf[kind]);
  if (codes.length > 0) process.exitCode = Math.max(...codes);
}

function resultText(
  { moved, unsettled }: PresentSources,
  { file, written }: { readonly file: string; readonly written: boolean },
): string {
  const lines = moved.map(({ replica, from, to }) => `${replica}  ${from.log} → ${to.log}`);
  for (const { replica, host, note } of unsettled) {
    lines.push(`${pc.yellow('left')}  ${replica} on ${host} is unchanged: ${note}`);
  }
  const places = `${moved.length} ${moved.length === 1 ? 'location has' : 'locations have'} changed`;
  if (written) lines.push(`${pc.green('ok')}  wrote ${file}: ${places}`);
  else if (moved.length > 0) lines.push(`nothing was written: ${places}`);
  else lines.push(`${file} needs no change`);
  return lines.join('\n');
}
