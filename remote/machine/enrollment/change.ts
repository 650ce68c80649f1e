/**
 * Carries out the plan of `enroll` for this machine. An agent is stopped while its files change, so
 * a running agent has read the current files, and an interrupted change shows as an agent that does
 * not run.
 */
import { statSync } from 'node:fs';
import { chmod, chown, mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';

import { fail, messageOf } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import { configPath, type Role } from '../../../core/installed-paths.ts';
import { installedChecks } from '../../../install/installed-checks.ts';
import { namingAlone } from '../../../storage/binding/record/named-instances.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { makeDirectories } from '../../../storage/files/durable-files.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { isSameText, revealed } from '../../concealed-files.ts';
import type { MachineChange } from '../../enrollment.ts';
import { keepBuild, pruneBuilds } from './builds.ts';
import {
  changeFiles,
  run,
  uidOf,
  type Undo,
  textAt,
  type FileChange,
} from '../../../install/change-files.ts';
import { hostedReplicas, reloadUnits, serviceOf, startStorageHost, systemctl } from './services.ts';
import { stateDirectory, whyBusy } from './survey.ts';

/** The undo steps of the change that is not settled yet, oldest first. */
const undos: Undo[] = [];

class Busy extends Error {}

export async function applyChange(change: MachineChange): Promise<string | null> {
  try {
    await apply(change);
    return null;
  } catch (error) {
    await undoChange().catch((failure: unknown) => {
      const reason = `${messageOf(error)}; ${messageOf(failure)}`;
      throw fail('enroll.incomplete', { changed: 'this machine', reason }, { cause: error });
    });
    if (error instanceof Busy) return error.message;
    throw error;
  }
}

/**
 * Runs all undo steps, newest first. A step that fails must not keep the agent from starting again.
 */
export async function undoChange(): Promise<void> {
  const failures: unknown[] = [];
  for (const undo of undos.splice(0).toReversed())
    await undo().catch((error: unknown) => failures.push(error));
  if (failures.length > 0)
    throw new Error(`a failed change was not fully undone: ${failures.map(String).join('; ')}`);
}

export async function settleChange({ storageHost, former }: MachineChange): Promise<void> {
  undos.length = 0;
  for (const replica of former) await setAside(replica);
  if (storageHost === 'start') await startStorageHost();
  // The links that enable the units must survive a power loss too.
  await run('sync', '-f', '/etc/systemd/system');
  await pruneBuilds();
}

/**
 * Writes the planned files. A file that has changed since the survey keeps the survey's `before`,
 * so the writer refuses to replace it.
 */
export async function changePlanned(planned: readonly FileChange[], undo?: Undo[]): Promise<void> {
  const changes = planned.map(async (file) => {
    const { path, before = null, text } = file;
    const present = await textAt(path);
    if (present === null || !isSameText(path, before, present)) return file;
    return { ...file, before: present, text: text === null ? null : revealed(path, text, present) };
  });
  await changeFiles(await Promise.all(changes), undo);
}

async function apply(change: MachineChange): Promise<void> {
  const { agent, storageHost, removed, user } = change;
  undos.push(pruneBuilds);
  const build = removed === null ? await keepBuild() : null;
  const before = await serviceOf('agent');
  if (before?.isActive === true && (agent !== 'keep' || change.files.length > 0))
    await requireIdle(removed);
  if (before !== null && agent !== 'keep') {
    await stop('agent', agent);
    // A migration may have begun just before the stop. No migration can begin now.
    if (before.isActive) await requireIdle(removed);
  }
  if (storageHost === 'remove') {
    if ((await hostedReplicas()) !== 0)
      throw new Error('its storage host has got a replica since the plan');
    await stop('host', storageHost);
  }
  undos.push(reloadUnits);
  await changePlanned(change.files, undos);
  await reloadUnits();
  if (build !== null && storageHost === 'start') await requireSetUp(build, 'host');
  if (agent !== 'restart') return;
  await giveStateTo(user);
  if (build !== null) await requireSetUp(build, 'agent');
  undos.push(() => systemctl('stop', 'agent'));
  await systemctl('start', 'agent');
  if (before?.isEnabled === true || removed !== null) return;
  undos.push(() => systemctl('disable', 'agent'));
  await systemctl('enable', 'agent');
}

async function requireIdle(removed: string | null): Promise<void> {
  const busy = await whyBusy(removed);
  if (busy !== null) throw new Busy(busy);
}

async function stop(role: Role, then: 'restart' | 'remove'): Promise<void> {
  const before = await serviceOf(role);
  if (before?.isActive === true) undos.push(() => systemctl('start', role));
  await systemctl('stop', role);
  if (then === 'restart' || before?.isEnabled !== true) return;
  undos.push(() => systemctl('enable', role));
  await systemctl('disable', role);
}

/** Gives the state directory to the user, because `migrate` leaves it owned by root. */
async function giveStateTo(user: string): Promise<void> {
  const directory = await stateDirectory();
  await mkdir(directory, { recursive: true });
  const { uid, gid } = statSync(directory);
  if (uid === (await uidOf(user))) return;
  undos.push(() => run('chown', '-R', `${uid}:${gid}`, `${directory}/`));
  await run('chown', '-R', '--', `${user}:`, `${directory}/`);
}

/**
 * Runs the checks of the role's setup. The connection to Temporal is proven by the agent itself.
 */
async function requireSetUp(build: string, role: Role): Promise<void> {
  const program = [`${build}/bin/node`, `${build}/bin/quorumshift.mjs`];
  // The checks give the configuration to the group of the unit's user, and that user may be new.
  const config = configPath(role);
  const { uid, gid, mode } = statSync(config);
  undos.push(() => chown(config, uid, gid).then(() => chmod(config, mode & 0o7777)));
  const failed = (await installedChecks(role, { root: '/', program })).checks
    .filter(({ ok }) => !ok)
    .map(({ check, measured, remedy }) => `${check}: ${measured}. ${remedy}`);
  if (failed.length > 0)
    throw new Error(`the checks of "setup ${role}" failed:\n${failed.join('\n')}`);
}

/** Moves a replica's record, journal and proofs to where they no longer claim its storage. */
async function setAside(replica: ReplicaName): Promise<void> {
  const stateDir = await stateDirectory();
  const store = new RecordStore({ files, stateDir, replica, now: () => new Date() });
  const directory = join(stateDir, 'former', replica.cluster);
  await makeDirectories(files, directory);
  await namingAlone(files, stateDir, async () => {
    if ((await store.read())?.migration != null)
      throw new Error(`a migration of ${replicaText(replica)} has begun since the plan`);
    await rename(store.directory.root, join(directory, `${replica.member}.${Date.now()}`));
    await run('sync', '-f', directory);
  });
}
