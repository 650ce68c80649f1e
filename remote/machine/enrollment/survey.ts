/** Reads what this machine has of Quorumshift. It changes nothing. */
import { existsSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';

import { readUnits } from '../../../activities/server/systemd.ts';
import {
  readSigningKey,
  readTrustedKeys,
  signingKeyFile,
  trustedKeysFile,
} from '../../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../../control/signing/signatures.ts';
import { replicaText } from '../../../core/ids.ts';
import {
  configPath,
  environmentPath,
  keyDir,
  polkitDirectory,
  unitName,
  unitPath,
} from '../../../core/installed-paths.ts';
import { isBeforeCutover } from '../../../core/phases.ts';
import { agentConfigSchema, type AgentConfig } from '../../../schemas/agent-config.ts';
import { readConfiguration } from '../../../schemas/parsing/configuration-file.ts';
import { knownReplicas } from '../../../storage/binding/record/named-instances.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { readAgentConfig } from '../../../worker/agent/agent-configuration.ts';
import { surveyedFiles } from '../../concealed-files.ts';
import {
  buildOf,
  clustersDirectory,
  commandPath,
  holdsAgent,
  launcher,
  receiptPath,
  receiptSchema,
  temporalDirectory,
  type KnownReplica,
  type Survey,
} from '../../enrollment.ts';
import { pathsIn, textAt } from '../../../install/change-files.ts';
import { keptCopies } from '../kept-copies.ts';
import { unreadableByAgent } from './agent-access.ts';
import { hasPolkit, hostedReplicas, serviceOf } from './services.ts';

export async function survey(): Promise<Survey> {
  if (existsSync(unitPath('control')) || existsSync(unitPath('api')))
    throw new Error(
      'it runs the control plane, whose keys must not be on a machine with replicas; move the control plane',
    );
  const config = await installedConfig();
  const keys = config?.signing?.keyDir ?? keyDir;
  const files = await installedFiles(keys);
  const storageHost = await serviceOf('host');
  return {
    hostname: hostname(),
    ...surveyedFiles(files),
    unreadable: await unreadableByAgent(
      Object.keys(files).filter((path) => path.startsWith(clustersDirectory)),
    ),
    config,
    receipts: await receipts(),
    agent: await serviceOf('agent'),
    agentId: await agentId(),
    storageHost: storageHost && { ...storageHost, isEmpty: (await hostedReplicas()) === 0 },
    version: await installedVersion(),
    key: signingKeyFile(keys) in files ? publicKeyOf(await readSigningKey(keys)) : null,
    trusted: trustedKeysFile(keys) in files ? await readTrustedKeys(keys) : [],
    records: await records(),
    busy: await whyBusy(null),
    hasPolkit: await hasPolkit(),
  };
}

export async function installedConfig(): Promise<AgentConfig | null> {
  return existsSync(configPath('agent')) ? readAgentConfig(configPath('agent')) : null;
}

export async function stateDirectory(): Promise<string> {
  return agentConfigSchema.shape.stateDir.parse((await installedConfig())?.stateDir);
}

export async function receipts(): Promise<Survey['receipts']> {
  const clusters = (await pathsIn(clustersDirectory)).map((path) => basename(path));
  return Promise.all(
    clusters
      .filter((cluster) => existsSync(receiptPath(cluster)))
      .map(async (cluster) => ({
        ...(await readConfiguration(receiptPath(cluster), receiptSchema)),
        cluster,
      })),
  );
}

async function installedVersion(): Promise<string | null> {
  const build = buildOf((await textAt(launcher)) ?? undefined);
  const manifest = build && (await textAt(join(build, 'package.json')));
  return manifest ? (JSON.parse(manifest) as { version: string }).version : null;
}

async function agentId(): Promise<string | null> {
  return (await textAt(join(await stateDirectory(), 'agent-id')))?.trim() ?? null;
}

/** @throws if an enabled agent has lost its state directory, and has not started since */
async function records(): Promise<KnownReplica[]> {
  if ((await agentId()) === null && (await serviceOf('agent'))?.isEnabled === true)
    throw new Error(
      `its state directory ${await stateDirectory()} lacks "agent-id", so the records of an open migration may be missing too; mount its disk, or if that is lost or the agent has never run, run "systemctl disable --now ${unitName('agent')}" there and try again`,
    );
  const known: KnownReplica[] = [];
  for (const store of await knownReplicas(nodeFileLayer, await stateDirectory())) {
    const record = await store.read();
    if (record === null) continue;
    const { replica, primary, migration } = record;
    const vaultDb = (await installedConfig())?.replicas[replicaText(replica)]?.vaultDb;
    const kept = await keptCopies(record, vaultDb);
    const isMirroring = migration?.mode === 'live' && isBeforeCutover(migration);
    known.push({ replica, kept, uris: primary.uris, phase: migration?.phase ?? null, isMirroring });
  }
  return known;
}

/**
 * Why the agent must not stop now (ENROLL-2); null if it may.
 * @param removed this cluster's servers may be stopped, but it must have no migration at all
 */
export async function whyBusy(removed: string | null): Promise<string | null> {
  const version = await installedVersion();
  const open = (await records()).find((one) =>
    one.replica.cluster === removed ? one.phase !== null : holdsAgent(one, version),
  );
  if (open !== undefined)
    return `the migration of ${replicaText(open.replica)} is in its step "${open.phase}"`;
  const staying = (await receipts()).filter(({ cluster }) => cluster !== removed);
  const units = await readUnits(staying.flatMap((receipt) => receipt.units));
  const stopped = units.find(
    (unit) => unit.value('LoadState') === 'loaded' && unit.value('ActiveState') !== 'active',
  );
  return stopped === undefined ? null : `${stopped.name} is not running`;
}

async function installedFiles(keys: string): Promise<Record<string, string>> {
  const directories = [temporalDirectory, ...(await pathsIn(clustersDirectory))];
  const paths = [
    ...(['agent', 'host'] as const).flatMap((role) => [configPath(role), unitPath(role)]),
    environmentPath,
    launcher,
    commandPath,
    signingKeyFile(keys),
    trustedKeysFile(keys),
    ...(await pathsIn(polkitDirectory)).filter((path) => path.includes('quorumshift')),
    ...(await Promise.all(directories.map(pathsIn))).flat(),
  ];
  const files: Record<string, string> = {};
  for (const path of paths)
    if (statSync(path, { throwIfNoEntry: false })?.isFile())
      files[path] = await readFile(path, 'utf8');
  return files;
}
