/**
 * Whether a running server would come back on its own storage, as the same member (SITE-17).
 *
 * The agent reads the configuration with a scanner of its own, and the refusal has no override. A
 * difference therefore counts only if something has changed since the server started. Otherwise
 * the server has read the very same settings, and the agent has misread them.
 */
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import { hasVaultApi, type ProgramName } from '../../core/raft/programs.ts';
import type { ServerAccess } from '../../schemas/agent-config.ts';
import { Sealed } from '../members/adapters/member-adapter.ts';
import { serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { askIdentity, aspects, type Identity } from '../members/adapters/server-identity.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { isSameFile, statOf, type RunningProcess } from './find-server.ts';
import { memberSettings, type Chosen, type MemberSettings } from './member-settings.ts';
import { declaredStart, nextStartOf } from './next-start.ts';
import type { Unit } from './systemd.ts';
import { hasOwnMounts, passes } from './unit-checks.ts';

export interface RunningServer {
  readonly access: ServerAccess;
  readonly running: RunningProcess;
  readonly unit: Unit | null;
}

export interface RaftDirectories {
  readonly present: string;
  /** The other copy of a migration that is not in place, to which a hook may point the server. */
  readonly other?: string | undefined;
}

interface Difference {
  readonly text: string;
  /** Whether the difference counts even if no file has changed. */
  readonly isCertain?: boolean;
}

export const sameMemberClaim = 'the server would start on its own storage, as the same member';

const remedy =
  'undo that, also in the tool that manages the configuration; if it is intended, apply it with a restart of your own first';

/** @throws Obstacle, which names each setting, its two values and its file */
export async function requireSameMember(
  server: RunningServer,
  directories: RaftDirectories,
): Promise<string | Warning> {
  const next = await nextStartOf(server.access.kind, server);
  const unknown = (why: string): string => `whether ${sameMemberClaim}: ${why}`;
  if (next.doubt !== null) return uncheckable(unknown(next.doubt));
  const settings = memberSettings(server.access.kind, next, hostname());
  const found = await storageOf(server, settings, directories);
  const reported = await reportedBy(server, settings);
  const differences = [
    ...(found === 'elsewhere' ? [storageDifference(settings, directories.present)] : []),
    ...(await identityDifferences(server.access.kind, {
      settings,
      reported: typeof reported === 'string' ? {} : reported,
      idFile: found === 'present' ? idFileOf(directories.present) : null,
    })),
  ];
  const texts = differences.map(({ text }) => text).join('; ');
  if (differences.some(({ isCertain }) => next.hasChanged || isCertain))
    throw new Obstacle(`the server would not come back as itself, because ${texts}`, remedy);
  if (differences.length > 0)
    return unchecked(unknown(`nothing has changed, but ${texts}`), 'make sure of it yourself');
  if (found === 'unknown') return uncheckable(unknown('the agent cannot examine its directory'));
  if (next.hasChanged && typeof reported === 'string') return uncheckable(unknown(reported));
  return 'it would';
}

/**
 * Compares the next start of a unit with a server that was stopped, and so can no longer be asked.
 * @returns the differences; null if the unit does not declare its whole start
 */
export async function differencesOfStart(
  { program, unit }: { readonly program: ProgramName; readonly unit: Unit },
  { raftDir, raftId }: { readonly raftDir: string; readonly raftId: string | undefined },
): Promise<string[] | null> {
  const launch = await declaredStart(program, unit);
  if (launch === null) return null;
  const settings = memberSettings(program, launch, hostname());
  const chosen = settings.storage?.raftDir;
  if (chosen === undefined || !(await isSameDirectory(chosen, raftDir)))
    return [storageDifference(settings, raftDir).text];
  const reported = raftId === undefined ? {} : { id: [raftId] };
  const found = await identityDifferences(program, {
    settings,
    reported,
    idFile: idFileOf(raftDir),
  });
  return found.map(({ text }) => text);
}

/**
 * Returns the configured id of a Vault server, because a standby or a sealed server does not report
 * its id. Undefined unless the server has started with the present settings, or its group confirms
 * the id.
 */
export async function configuredId(server: RunningServer): Promise<string | undefined> {
  const next = await nextStartOf(server.access.kind, server);
  const settings = memberSettings(server.access.kind, next, hostname());
  const { storage, identity } = settings;
  if (next.doubt !== null || storage === null) return undefined;
  const id = identity.id?.value ?? (await readId(server.access.kind, idFileOf(storage.raftDir)));
  if (id === undefined || !next.hasChanged) return id;
  const reported = await reportedBy(server, settings);
  return typeof reported !== 'string' && reported.id?.includes(id) === true ? id : undefined;
}

/** @returns the identity that the server reports, or else the reason why it reports none */
function reportedBy(
  { access }: RunningServer,
  { identity }: MemberSettings,
): Promise<Identity | string> {
  return askIdentity(new ServerApi(access), identity.address?.value).catch(messageOf);
}

/**
 * Checks that a running server uses this storage. A stop would otherwise be followed by a start
 * that can never open the proven copy.
 * @throws Obstacle if the server answers, although nothing has locked the storage
 */
export async function requireInUse(
  access: ServerAccess,
  { raftDir, isLocked }: { readonly raftDir: string; readonly isLocked: () => Promise<boolean> },
): Promise<void> {
  if (await isLocked()) return;
  const answers = await serverPrograms[access.kind]
    .adapter(access)
    .view()
    .then(
      () => true,
      (error: unknown) => error instanceof Sealed,
    );
  if (!answers || (await isLocked())) return;
  throw new Obstacle(
    `the server at ${access.url} runs, but not on the log in ${raftDir}`,
    'name the directory and the log store that it uses as the source, or correct the adapter’s URL',
  );
}

/**
 * Finds which storage the settings select. A unit may have mounts of its own, so a path is also
 * resolved as the process sees it.
 */
async function storageOf(
  { running, unit }: RunningServer,
  { storage }: MemberSettings,
  { present, other }: RaftDirectories,
): Promise<'present' | 'other' | 'elsewhere' | 'unknown'> {
  if (storage === null) return 'elsewhere';
  const { raftDir } = storage;
  const isAt = async (path: string): Promise<boolean> =>
    (await isSameDirectory(raftDir, path)) ||
    isSameDirectory(`/proc/${running.pid}/root${raftDir}`, path);
  if (await isAt(present)) return 'present';
  if (other !== undefined && (await isAt(other))) return 'other';
  const isHidden = hasOwnMounts(unit) && (await statOf(`/proc/${running.pid}/root`)) === null;
  return isHidden || (await passes(raftDir)) === null ? 'unknown' : 'elsewhere';
}

async function isSameDirectory(one: string, other: string): Promise<boolean> {
  const [a, b] = [await statOf(one), await statOf(other)];
  return one === other || (a !== null && b !== null && isSameFile(a, b));
}

function storageDifference({ storage }: MemberSettings, present: string): Difference {
  if (storage === null)
    return { text: `its configuration selects no Raft directory instead of ${present}` };
  const isBelow = present.endsWith(`/${storage.suffix}`);
  const value = isBelow ? present.slice(0, -storage.suffix.length - 1) : dirname(present);
  return { text: differenceText(storage, [value]) };
}

async function identityDifferences(
  program: ProgramName,
  given: { settings: MemberSettings; reported: Identity; idFile: string | null },
): Promise<Difference[]> {
  const { settings, reported, idFile } = given;
  const differences = aspects.flatMap((aspect): Difference[] => {
    const [chosen, present = []] = [settings.identity[aspect], reported[aspect]];
    if (chosen === undefined || present.length === 0 || present.includes(chosen.value)) return [];
    // The default name is the machine's host name, which can change although no file of the server
    // has.
    const isCertain = aspect === 'name' && chosen.origin === null;
    return [{ text: differenceText(chosen, present), isCertain }];
  });
  if (settings.identity.id !== undefined || idFile === null) return differences;
  const present = reported.id ?? [];
  if ((await passes(idFile)) === false) {
    const instead = present.length === 0 ? '' : ` instead of ${valuesText(present)}`;
    const text = `no setting has its id and ${idFile} is missing, so it would make a new one${instead}`;
    return [...differences, { text, isCertain: true }];
  }
  const value = await readId(program, idFile);
  if (value === undefined || present.length === 0 || present.includes(value)) return differences;
  const text = differenceText({ name: 'its id', value, origin: idFile }, present);
  return [...differences, { text, isCertain: true }];
}

const idFileOf = (raftDir: string): string => join(dirname(raftDir), 'node-id');

/** Reads a node id file. Vault uses the content unchanged, including any line feed. */
async function readId(program: ProgramName, path: string): Promise<string | undefined> {
  const text = await readFile(path, 'utf8').catch(() => undefined);
  return hasVaultApi(program) ? text : text?.trim().toLowerCase();
}

function differenceText({ name, value, origin }: Chosen, present: readonly string[]): string {
  const where = origin === null ? 'by default' : `in ${origin}`;
  return `${name} is ${JSON.stringify(value)} ${where}, but was ${valuesText(present)} at its last start`;
}

function valuesText(values: readonly string[]): string {
  return values.map((value) => JSON.stringify(value)).join(' or ');
}
