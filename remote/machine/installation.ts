/** The files and the unit of `migrate` on a machine. They are durable before any stop. */
import { existsSync, lstatSync } from 'node:fs';
import { readFile, realpath, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import {
  createSigningKey,
  readSigningKey,
  signingKeyFile,
  trustedKeysFile,
} from '../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../control/signing/signatures.ts';
import { replicaText, rolloutIdOf, type ReplicaName } from '../../core/ids.ts';
import { unitPath } from '../../core/installed-paths.ts';
import { migrateLauncher } from '../../core/migrate-launcher.ts';
import { changeFiles } from '../../install/change-files.ts';
import { migrateLauncherText, migrateUnitText } from '../../install/migrate-files.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { runTool } from '../../storage/os/run-command.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import {
  agentConfigFile,
  agentUnit,
  home,
  jobFile,
  jobSchema,
  statusCommand,
  type Job,
  type NewFile,
} from '../contract.ts';
import { confirmSecrets, removeSecrets } from './secrets.ts';

const unitFile = `/etc/systemd/system/${agentUnit}`;

/** Says that the machine had no state directory before. */
const firstUseFile = `${home}/first-use`;

const systemctl = (...args: string[]) => runTool('systemctl', args);

/** @param program of the bundle (scripts/command-bundles.mjs) */
const commandOf = (program: string): string =>
  `${process.execPath} ${fileURLToPath(new URL(`../../commands/${program}.js`, import.meta.url))}`;

const write = (path: string, text: string, mode = 0o600): Promise<void> =>
  changeFiles([{ path, text, mode }]);

export async function readJob(): Promise<Job | null> {
  return existsSync(jobFile) ? jobSchema.parse(JSON.parse(await readFile(jobFile, 'utf8'))) : null;
}

export async function keepJob(job: Job): Promise<void> {
  await confirmSecrets();
  await runTool('sync', ['-f', home, dirname(unitFile)]);
  await write(jobFile, JSON.stringify(job, null, 2));
}

/** The agent reads its configuration only when it starts. */
let isReconfigured = false;

export async function configure(files: readonly NewFile[]): Promise<void> {
  const own = files.find(({ path }) => basename(path) === basename(agentConfigFile));
  const config = agentConfigSchema.parse(JSON.parse(own?.text ?? ''));
  const { stateDir } = existsSync(jobFile) ? await readAgentConfig(agentConfigFile) : config;
  if (stateDir !== config.stateDir)
    throw new Error(`stateDir must stay ${stateDir} while a migration is open`);
  for (const { path, text, mode } of files.filter((file) => file !== own))
    await write(join(home, basename(path)), text, mode);
  // A soak may last longer than the default age of an order, and these keys end with the job.
  const signing = { keyDir: home, enforce: true, maxOrderAgeDays: 366 };
  await rm(firstUseFile, { force: true });
  await write(agentConfigFile, JSON.stringify({ ...config, signing }, null, 2));
  if (!existsSync(stateDir)) await write(firstUseFile, '');
  isReconfigured = true;
}

export async function startAgent(orderKey: string): Promise<string> {
  if (!existsSync(signingKeyFile(home))) await createSigningKey(home);
  await write(trustedKeysFile(home), `orders operator ${orderKey}\n`);
  const { stateDir } = await readAgentConfig(agentConfigFile);
  const agent = { configFile: agentConfigFile, stateDir };
  await write(migrateLauncher, migrateLauncherText(commandOf('main'), agent), 0o700);
  await write(statusCommand, migrateLauncherText(commandOf('status-main'), agent), 0o700);
  const unitText = migrateUnitText(commandOf('agent-main'));
  const isCurrent = (await readFile(unitFile, 'utf8').catch(() => '')) === unitText;
  if (!isCurrent) await write(unitFile, unitText, 0o644);
  await systemctl('enable', agentUnit);
  await systemctl(isCurrent && !isReconfigured ? 'start' : 'restart', agentUnit);
  return publicKeyOf(await readSigningKey(home));
}

/** The replicas that a migration of the job owns. */
export async function openReplicas(): Promise<ReplicaName[]> {
  const job = await readJob();
  if (job === null) return [];
  const { cluster, rolloutId } = job.rollout;
  const { stateDir } = await readAgentConfig(agentConfigFile);
  const open: ReplicaName[] = [];
  for (const store of await knownReplicas(nodeFileLayer, stateDir)) {
    const record = store.replica.cluster === cluster ? await store.read() : null;
    if (rolloutIdOf(record?.migration?.id ?? '') === rolloutId) open.push(store.replica);
  }
  return open;
}

export async function uninstall(): Promise<void> {
  const [open] = await openReplicas();
  if (open !== undefined) throw new Error(`the migration of ${replicaText(open)} is still open`);
  await removeUnit();
  await removeSecrets();
  // `enroll` may have installed an agent since a power loss left that file.
  if (existsSync(firstUseFile) && !existsSync(unitPath('agent'))) {
    const { stateDir } = await readAgentConfig(agentConfigFile);
    const isUnused = (await knownReplicas(nodeFileLayer, stateDir)).length === 0;
    if (isUnused) await rm(stateDir, { recursive: true, force: true });
  }
  // The job goes with all else. Nothing can write to the old name during the deletion, and a
  // kill leaves no half of a runtime for the next command to run.
  const real = await realpath(home);
  const removed = `${real}.removed`;
  await runTool('rm', ['-rf', removed]);
  if (lstatSync(home).isSymbolicLink()) await rm(home);
  await rename(real, removed);
  for (const path of [home, real]) await nodeFileLayer.syncDirectory(dirname(path));
  await runTool('rm', ['-rf', removed]);
}

async function removeUnit(): Promise<void> {
  if (!existsSync(unitFile)) return;
  await systemctl('disable', '--now', '--no-reload', agentUnit);
  await rm(unitFile);
  await systemctl('daemon-reload');
}
