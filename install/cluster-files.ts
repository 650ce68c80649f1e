/** The files that `init` writes. Each is checked by the code that reads it later. */
import { posix } from 'node:path';

import { parseInventory, parsePolicy } from '../control/inventory/inventory-file.ts';
import { clusterRollouts } from '../control/rollouts/rollout-input.ts';
import { fail } from '../core/errors.ts';
import { programs, type LogStore } from '../core/raft/programs.ts';
import { agentConfigSchema } from '../schemas/agent-config.ts';
import { checkYaml, problemText } from '../schemas/parsing/yaml-file.ts';
import { controlPlaneFamilies } from '../storage/families/registry.ts';
import type { ClusterSetup, Machine } from './cluster-setup.ts';
import { hookScript, probeSeconds } from './hook-script.ts';
import type { Settings } from './kept-edits.ts';
import { portableFiles, type NewFile, type ServerDescription } from './wanted-files.ts';

export type { NewFile };

/**
 * @param settings further ones for every agent
 * @throws `inventory.invalid`, `policy.invalid`, `rollout.invalid`, `config.invalid`
 */
export function clusterFiles(setup: ClusterSetup, settings: Settings = {}): NewFile[] {
  const inventory = { path: 'inventory.yaml', text: inventoryText(setup), mode: 0o644 };
  const policy = { path: 'policy.yaml', text: policyText(setup), mode: 0o644 };
  clusterRollouts(controlPlaneFamilies, {
    inventory: parseInventory(controlPlaneFamilies, inventory.text, inventory.path),
    policy: parsePolicy(controlPlaneFamilies, policy.text, policy.path),
    name: { rolloutId: 'init', requestedBy: 'init' },
  });
  return [
    inventory,
    policy,
    ...setup.machines.flatMap((one) => machineFiles(setup, one, settings)),
  ];
}

export function machineFiles(
  setup: ClusterSetup,
  machine: Machine,
  settings: Settings = {},
): NewFile[] {
  const server = describeServer(setup, machine);
  const config = { ...server.config, ...settings };
  return portableFiles({ ...server, config }, `machines/${machine.member}/`);
}

type AgentSettings = { host: string; roots: string[]; replicas: Settings };

/** @throws `config.invalid` */
export function describeServer(
  setup: ClusterSetup,
  machine: Machine,
): ServerDescription<AgentSettings> {
  const path = posix.join(machine.agentDir, `${setup.cluster}-hooks`);
  const config = agentConfig(setup, machine, path);
  const checked = checkYaml(JSON.stringify(config, null, 2), agentConfigSchema);
  if (!checked.ok) {
    const reason = checked.problems.map(problemText).join('; ');
    throw fail('config.invalid', { file: `machines/${machine.member}/agent.json`, reason });
  }
  return { config, scripts: [{ path, text: hookScript(setup, machine) }], units: [machine.unit] };
}

/** The replica has its own entry, so that the files of two programs on a machine can be merged. */
function agentConfig(
  { program, cluster, hasWal }: ClusterSetup,
  machine: Machine,
  script: string,
): AgentSettings {
  const { member, stateDir, raftDir, access } = machine;
  const { timeoutSeconds: _default, ...adapter } = access;
  const hooks = {
    stop: { exec: [script, 'stop'], check: [script, 'check-stop'] },
    repoint: { exec: [script, 'repoint'], check: [script, 'check-repoint'] },
    start: { exec: [script, 'start'] },
    probe: {
      exec: [script, 'probe'],
      check: [script, 'check-probe'],
      timeoutSeconds: probeSeconds + 30,
    },
  };
  const { database } = programs[program];
  const vaultDb = database !== undefined && { vaultDb: posix.join(raftDir, database) };
  const schemes = hasWal ? ['boltdb', 'wal'] : ['boltdb'];
  return {
    host: member,
    // An agent with its own state does not share the machine's storage host either.
    ...(stateDir !== null && { stateDir, hostAdminSocket: `${stateDir}/host-admin.sock` }),
    // A migration in place stages its copy beside the directory.
    roots: [posix.dirname(raftDir)],
    replicas: { [`${cluster}/${member}`]: { schemes, ...vaultDb, adapter, hooks } },
  };
}

function inventoryText(setup: ClusterSetup): string {
  const members = setup.machines.map(
    ({ member, raftId, raftDir, from = setup.from }) => `      ${scalar(member)}:
        host: ${scalar(member)}
        raftId: ${scalar(raftId)}
        source: ${scalar(uriOf(setup, from, raftDir))}
`,
  );
  return `version: 1
clusters:
  ${scalar(setup.cluster)}:
    members:
${members.join('')}`;
}

function policyText(setup: ClusterSetup): string {
  const { from, to, canTransfer, release } = setup;
  const parts = [
    '# docs/reference/inventory-and-policy.md describes every setting.',
    from === to
      ? `# Rewrites each store without its free space. Finalizing deletes the old files.
compact: true
replica: { deleteSource: true }
# For a schedule: stop only the servers that have this much to gain.
# minReclaimable: 30%`
      : `# {path} is the server's own Raft directory.\ntarget: ${scalar(uriOf(setup, to, '{path}'))}`,
    !canTransfer &&
      `# ${release} cannot transfer its leadership. The leader is stopped last, and writes fail
# for a few seconds while the other servers elect a new one.
stopLeader: true`,
    `# The previous files are kept for a rollback until you run "quorumshift cluster finalize".
soakSeconds: 3600
finalize: manual`,
  ];
  return `${parts.filter((part) => part !== false).join('\n\n')}\n`;
}

export function uriOf({ program }: ClusterSetup, family: LogStore, raftDir: string): string {
  return `${family}://${raftDir}${programs[program].uriQuery}`;
}

/** YAML reads a JSON string as that string, even "true" or "1". */
function scalar(text: string): string {
  return JSON.stringify(text);
}
