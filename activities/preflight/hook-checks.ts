/** Preflight: checks that the commands that a migration will run exist and are executable. */
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { MigrationMode } from '../../core/phases.ts';
import type { HookName } from '../../schemas/agent-config.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { AgentContext } from '../agent-context.ts';
import { hooksOf } from '../hooks/hook-step.ts';
import type { Check } from './findings.ts';
import { commandProblem } from './runnable-command.ts';

/** The hooks that each kind of migration runs, in either direction. */
export const hooksOfMode = {
  stopped: ['stop', 'repoint', 'start', 'probe'],
  live: ['probe'],
  binary: ['stop', 'replace', 'start', 'probe'],
} as const satisfies Record<MigrationMode, readonly HookName[]>;

export async function checkHooks(
  context: AgentContext,
  given: {
    readonly replica: ReplicaName;
    readonly mode: MigrationMode;
    /** The node's configuration stays as it is. */
    readonly isCompaction?: boolean;
  },
  check: Check,
): Promise<void> {
  const { replica, mode, isCompaction = false } = given;
  const hooks = hooksOf(context, replica);
  await check('hooks runnable', 'commands that the agent can run', async () => {
    const configured = hooksOfMode[mode].filter((name) => hooks[name] !== 'none');
    await requireRunnable(configured.map((name) => [name, hooks[name]]));
    return configured.length === 0 ? 'none configured' : configured.join(', ');
  });
  const restarts = hooks.stop !== 'none' || hooks.start !== 'none';
  if (mode !== 'stopped' || isCompaction || !restarts || hooks.repoint !== 'none') return;
  // Only a warning, because a start hook may pass the URIs to the node itself.
  await check('repoint hook', 'a hook that gives the node the URIs of the target', async () => ({
    warning:
      'the node is stopped or started by hooks, but no "repoint" hook is configured, so it may start with the URIs of the fenced source and fail',
    remedy:
      'add a "repoint" hook to the agent’s configuration (docs/integrate/hooks.md), unless the "start" hook passes QUORUMSHIFT_LOG_URI and the other URIs to the node',
  }));
}

/** A stopped replica's process opens the target itself. Only the configuration tells if it can. */
export async function checkSchemes(
  { config, families }: AgentContext,
  { replica, target }: Pick<MigrationInput, 'replica' | 'target'>,
  check: Check,
): Promise<void> {
  const schemes = config.replicas[replicaText(replica)]?.schemes ?? config.schemes;
  if (schemes === undefined) return;
  await check('target can be opened', `by its process: ${schemes.join(', ')}`, async () => {
    const family = families.familyOf(target);
    if (family.schemes.some((scheme) => schemes.includes(scheme))) return family.name;
    throw new Error(`the replica's process cannot open ${family.name}`);
  });
}

type Hook = AgentContext['config']['hooks'][HookName];

/** @throws naming each hook that cannot be run, and why */
export async function requireRunnable(
  hooks: readonly (readonly [name: string, hook: Hook])[],
): Promise<void> {
  const problems: string[] = [];
  for (const [name, hook] of hooks) {
    const problem = hook === 'none' ? null : await commandProblem(hook.exec);
    if (problem !== null) problems.push(`${name}: ${problem}`);
  }
  if (problems.length > 0) throw new Error(problems.join('; '));
}
