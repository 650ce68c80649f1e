/** A machine with one stopped replica in a directory of its own, and the findings of its plans. */
import { execFileSync } from 'node:child_process';
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import type { Finding } from '../../../activities/contract.ts';
import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import { hooksSchema } from '../../../schemas/agent-config.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { appendOf, snapshotOf, voteA } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { machineContext, migrationInput, replica } from '../steps/machine-driver.ts';

export const families = defaultFamilies();

export interface PlanMachine {
  /** Has the source in `first`. */
  readonly data: string;
  readonly source: InstanceUris;
  readonly context: AgentContext;
  /** The findings that are refusals or warnings. */
  readonly plan: (given?: {
    source?: InstanceUris;
    target?: string;
    hooks?: unknown;
  }) => Promise<Finding[]>;
}

export async function planMachine(): Promise<PlanMachine> {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-plan-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await chmod(root, 0o755);
  const data = join(root, 'data');
  await mkdir(data);
  const source = families.expand(`local://${data}/first`);
  const instance = await families.open(source, 'create', { files });
  await applyToInstance(instance, { ...appendOf(0n, 5), meta: { term: 2n, votedFor: voteA } });
  await applyToInstance(instance, { snapshot: snapshotOf(2n, 'two') });
  await instance.close();
  const context = machineContext(files, { root, families });
  const plan: PlanMachine['plan'] = async (given = {}) => {
    const target = families.expand(given.target ?? `sqlite://${data}/second`);
    const input = migrationInput('m1', { source: given.source ?? source, target });
    const hooks = hooksSchema.parse(given.hooks ?? {});
    const config = { ...context.config, hooks, reserveBytes: 0 };
    const request = { contractVersion, agentId: context.agentId, replica, input } as const;
    const { findings } = await preflight({ ...context, config }, request);
    return findings.filter(({ remedy }) => remedy !== '');
  };
  return { data, source, context, plan };
}

/** Mounts a new file system at a new directory until the test ends. */
export async function mountNew(path: string, options: readonly string[]): Promise<void> {
  await mkdir(path);
  execFileSync('mount', [...options, 'none', path]);
  onTestFinished(() => void execFileSync('umount', [path]));
}
