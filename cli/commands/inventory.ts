/** `quorumshift inventory validate|show|diff|get|put`: the inventory that a rollout would follow. */
import pc from 'picocolors';
import { stringify } from 'yaml';

import { writtenInventory } from '../../control/inventory/written-inventory.ts';
import type { ControlStoreOptions } from '../options/control-store-options.ts';
import type { HttpControlPlane } from '../../client/http/http-control-plane.ts';
import {
  contradicts,
  inventoryDifferences,
  type InventoryDifference,
} from '../../client/inventory-difference.ts';
import {
  checkInventory,
  readInventory,
  readInventoryText,
  type DeclaredInventory,
} from '../../control/inventory/inventory-file.ts';
import { moduleSchemes } from '../../control/inventory/module-schemes.ts';
import { selectClusters } from '../../control/rollouts/rollout-input.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { problemText } from '../../schemas/parsing/yaml-file.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { askMachines } from '../options/ask-machines.ts';
import { selectionOf, type SelectionOptions } from '../options/cluster-selection.ts';
import type { DiscoveryOptions } from '../options/discovery.ts';
import { clustersWithTargets } from '../options/rollout-input.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';
import { escapeControls } from '../../core/text/one-line.ts';

interface SelectOptions extends SelectionOptions {
  readonly output: OutputFormat;
}

export async function get(
  options: ConnectionOptions & ControlStoreOptions & { readonly output: OutputFormat },
): Promise<void> {
  const { storedInventory } = await import('../options/control-store-options.ts');
  printInventory(
    options.output,
    (await byApi(options)?.inventory()) ?? (await storedInventory(options)),
  );
}

export async function discover(hosts: readonly string[], options: DiscoveryOptions): Promise<void> {
  const { discoveredInventory } = await import('../options/discovery.ts');
  printInventory(options.output, await discoveredInventory(hosts, options));
}

function printInventory(format: OutputFormat, inventory: DeclaredInventory): void {
  const written = writtenInventory(inventory);
  print(format, written, () => {
    const yaml = stringify(written, { blockQuote: false }).trimEnd();
    if (escapeControls(yaml) === yaml) return yaml;
    // YAML has escapes only in double quotes.
    return escapeControls(stringify(written, { defaultStringType: 'QUOTE_DOUBLE' }).trimEnd());
  });
}

export { put } from './inventory-put.ts';

export async function validate(
  file: string,
  options: { readonly policy?: string; readonly output: OutputFormat },
): Promise<void> {
  const { text } = await readInventoryText(file);
  const checked = checkInventory(families, text);
  if (!checked.ok) {
    const { problems } = checked;
    print(options.output, { t: 'validation', file, ok: false, problems }, () =>
      problems.map((problem) => `${pc.red('wrong')}  ${problemText(problem)}`).join('\n'),
    );
    process.exitCode = exitCodes.usage;
    return;
  }
  const { inventory } = checked;
  const needed = moduleSchemes(await clustersWithTargets(inventory, options.policy));
  const warnings = [...new Set([...needed.values()].flatMap((schemes) => [...schemes]))].map(
    (scheme) =>
      `"${scheme}" is not a built-in scheme, so the machines need its module in "familyModules"`,
  );
  const counts = countsOf(inventory);
  print(
    options.output,
    { t: 'validation', file, ok: true, problems: [], warnings, ...counts },
    () => {
      const { clusters, members, machines } = counts;
      const found = `${clusters} clusters, ${members} members, ${machines} machines`;
      const lines = warnings.map((warning) => `${pc.yellow('warning')}  ${warning}`);
      return [...lines, `${pc.green('ok')}  ${file}: ${found}`].join('\n');
    },
  );
}

function countsOf({ clusters }: DeclaredInventory) {
  const members = clusters.flatMap((cluster) => cluster.members);
  return {
    clusters: clusters.length,
    members: members.length,
    machines: new Set(members.map(({ host }) => host)).size,
  };
}

export async function show(file: string, options: SelectOptions): Promise<void> {
  const inventory = selectClusters(await readInventory(families, file), selectionOf(options));
  print(options.output, { t: 'inventory', ...inventory }, () => {
    const rows = inventory.clusters.flatMap(({ cluster, labels, members }) =>
      members.map(({ member, host, source }, i) => {
        const shown = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
        const { name: family } = families.familyOf(source);
        return [cluster, member, host, family, source.log, i === 0 ? shown.join(' ') : ''];
      }),
    );
    return textTable([['cluster', 'member', 'machine', 'family', 'log', 'labels'], ...rows]);
  });
}

export async function diff(
  file: string | undefined,
  options: SelectOptions & ConnectionOptions,
): Promise<void> {
  const plane = byApi(options);
  const whole = options.label === undefined && options.clusters === undefined;
  if (plane !== null && file === undefined && whole) return diffByApi(plane, options);
  const given = await (file === undefined ? plane?.inventory() : readInventory(families, file));
  if (given === undefined) throw fail('usage.invalid', { reason: 'name the inventory file' });
  const inventory = selectClusters(given, selectionOf(options));
  const members = inventory.clusters.flatMap((cluster) => cluster.members);
  const hosts = [...new Set(members.map(({ host }) => host))].toSorted();
  const asked = await askMachines(options, hosts);
  const all = inventoryDifferences(families, inventory, asked);
  // For a part of the inventory, other replicas on the machines do not count as differences.
  const differences = whole ? all : all.filter(({ kind }) => kind !== 'undeclared');
  print(options.output, { t: 'inventory-diff', file, hosts, differences }, () =>
    differenceText(differences, `${members.length} members are as declared`),
  );
  if (differences.some(contradicts)) process.exitCode = exitCodes.notEquivalent;
  else if (asked.some(({ answer }) => answer === null)) process.exitCode = exitCodes.unreachable;
}

/** The API compares its own inventory in one request. */
async function diffByApi(plane: HttpControlPlane, options: SelectOptions): Promise<void> {
  const { revision, away, contradictions, differences } = await plane.compareInventory();
  print(options.output, { t: 'inventory-diff', revision, away, differences }, () =>
    differenceText(differences, `all members of revision ${revision} are as declared`),
  );
  if (contradictions > 0) process.exitCode = exitCodes.notEquivalent;
  else if (away.length > 0) process.exitCode = exitCodes.unreachable;
}

function differenceText(differences: readonly InventoryDifference[], none: string): string {
  if (differences.length === 0) return `${pc.green('ok')}  ${none}`;
  const rows = differences.map(({ kind, replica, host, declared, reported, note }) => [
    kind,
    replica,
    host,
    declared ?? '-',
    reported ?? '-',
    note,
  ]);
  const found = differences.filter(contradicts).length;
  const head = ['difference', 'replica', 'machine', 'declared', 'reported', ''];
  return `${textTable([head, ...rows])}\n\n${found} of these contradict the inventory`;
}
