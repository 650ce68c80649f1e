/** `quorumshift family list|check`: the backend families, on this machine, without Temporal. */
import { mkdtemp, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';

import pc from 'picocolors';

import { exitCodes } from '../../core/error-registry.ts';
import { fail, messageOf } from '../../core/errors.ts';
import { probeExchange } from '../../storage/binding/fences/probe-exchange.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import type { Family, InstanceUris } from '../../storage/contracts.ts';
import { defaultFamilies, loadFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { systemFailure } from '../../storage/files/system-errors.ts';
import { familyCheck, type CheckGroup } from '../../storage/testing/family-check.ts';
import { damageChecks, killChecks } from '../../storage/testing/fault-checks.ts';
import type { FamilyOptions } from '../options/family-options.ts';
import { instanceUris } from '../options/instance-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

interface Options extends FamilyOptions {
  readonly output: OutputFormat;
}

interface GroupResult {
  readonly group: string;
  readonly cases: number;
  readonly passed: number;
  readonly failed: readonly { readonly name: string; readonly reason: string }[];
}

/** One fault of a family fails many cases, so the check stops after a few. */
const mostFailures = 3;

export async function list(options: Options): Promise<void> {
  const builtIn = defaultFamilies().families;
  const families = (await loadFamilies(options.familyModule)).families.map((family) => {
    const { name, schemes, formatVersion } = family;
    return { name, schemes, formatVersion, builtIn: builtIn.includes(family) };
  });
  print(options.output, { t: 'families', families }, () =>
    textTable([
      ['FAMILY', 'SCHEMES', 'FORMAT', 'FROM'],
      ...families.map((one) => [
        one.name,
        one.schemes.join(', '),
        one.formatVersion,
        one.builtIn ? 'built in' : 'module',
      ]),
    ]),
  );
}

export async function check(uri: string, options: Options): Promise<void> {
  const families = await loadFamilies(options.familyModule);
  const uris = instanceUris(families, uri);
  const family = families.familyOf(uris);
  const directory = await scratchParent(family, uris);
  const groups: GroupResult[] = [];
  const warnings = (await isInMemory(directory))
    ? [`${directory} is in memory, so a reboot erases it`]
    : [];
  const scratch = await mkdtemp(join(directory, 'quorumshift-family-check-'));
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.once(signal, () => stop.abort(signal));
  try {
    const partners = defaultFamilies().families.filter((other) => isPartner(other, family));
    const warn = (warning: string) => void warnings.push(warning);
    const faults = { family, modules: families.modules, scratch, warn };
    const suite = familyCheck({ family, partners, files, scratch });
    // The family alone comes first, because its pairs take longer.
    const all = [
      diskGroup(scratch),
      ...suite.toSpliced(1, 0, killChecks(faults), damageChecks(faults)),
    ];
    for (const group of all) {
      const result = await runGroup(group, { scratch, signal: stop.signal });
      if (stop.signal.aborted) break;
      groups.push(result);
      if (options.output === 'text') process.stdout.write(`${groupText(result)}\n`);
      if (result.failed.length > 0) break;
    }
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
  if (stop.signal.aborted) return void process.kill(process.pid, String(stop.signal.reason));
  const ok = groups.every(({ failed }) => failed.length === 0);
  const answer = { t: 'family-check', family: family.name, directory, ok, groups, warnings };
  print(options.output, answer, () =>
    [
      ...warnings.map((warning) => `${pc.yellow('warning')} ${warning}`),
      ok
        ? `${family.name} passed in ${directory}. The check does not simulate a power loss.`
        : `${family.name} failed in ${directory}. To tell a fault of the disk from one of the family, check a built-in family there.`,
    ].join('\n'),
  );
  if (!ok) process.exitCode = exitCodes.refused;
}

/** Never a directory inside an instance, where a node or a migration would find the scratch. */
async function scratchParent(family: Family, uris: InstanceUris): Promise<string> {
  const [place] = family.places(uris);
  if (place === undefined) {
    const reason = `${family.name} stores nothing on a disk, so there is nothing to check`;
    throw fail('usage.invalid', { reason });
  }
  const isEmptyDirectory =
    (await files.stat(place.path))?.kind === 'directory' &&
    (await files.list(place.path)).every((name) => name === 'lost+found');
  return isEmptyDirectory ? place.path : existingParent(files, place.path);
}

function isPartner(other: Family, family: Family): boolean {
  return other !== family && other.places(other.expand(`${other.schemes[0]}:///a`)).length > 0;
}

/** What a migration needs of a disk besides the family's own operations. */
function diskGroup(scratch: string): CheckGroup {
  const exchange = {
    name: 'a file and a directory can be exchanged atomically',
    run: () => probeExchange(files, scratch),
  };
  return { name: 'file system', cases: [exchange] };
}

async function runGroup(
  { name: group, cases }: CheckGroup,
  { scratch, signal }: { readonly scratch: string; readonly signal: AbortSignal },
): Promise<GroupResult> {
  const failed: { name: string; reason: string }[] = [];
  let passed = 0;
  for (const one of cases) {
    if (signal.aborted || failed.length === mostFailures) break;
    try {
      await one.run();
      passed += 1;
    } catch (error) {
      const reason = messageOf(systemFailure(error) ?? error).slice(0, 600);
      failed.push({ name: one.name, reason });
    }
    for (const name of await files.list(scratch))
      await rm(join(scratch, name), { recursive: true });
  }
  return { group, cases: cases.length, passed, failed };
}

function groupText({ group, cases, passed, failed }: GroupResult): string {
  const verdict = failed.length === 0 ? pc.green('ok    ') : pc.red('failed');
  const reasons = failed.flatMap(({ name, reason }) => [
    `  ${name}`,
    reason.replaceAll(/^/gm, '    '),
  ]);
  return [`${verdict} ${group} (${passed} of ${cases} passed)`, ...reasons].join('\n');
}

/** TMPFS_MAGIC and RAMFS_MAGIC of statfs(2). */
const memoryTypes = new Set([0x0102_1994, 0x8584_58f6]);

export async function isInMemory(path: string): Promise<boolean> {
  return memoryTypes.has((await statfs(path)).type);
}
