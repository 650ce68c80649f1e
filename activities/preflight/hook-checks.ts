/** Preflight: checks that the commands that a migration will run exist and would succeed. */
import { messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { MigrationMode } from '../../core/phases.ts';
import type { HookName } from '../../schemas/agent-config.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { OperatorCommandFailed, runOperatorCommand } from '../../storage/os/private-output.ts';
import type { AgentContext } from '../agent-context.ts';
import { commandEnvironment } from '../hooks/command-environment.ts';
import { hookVariables, type HookOccasion } from '../hooks/hook-environment.ts';
import { hooksOf } from '../hooks/hook-step.ts';
import { outputTerms } from '../hooks/output-terms.ts';
import { Obstacle, unchecked, type Check } from './findings.ts';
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
    /** In a compaction, the node's configuration does not change. */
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
  if (mode !== 'live' && lacksStart(context, replica)) {
    await check('start hook', 'a hook that starts the node again', async () => {
      throw new Obstacle(
        'the node is stopped by a hook, but its "hooks" have no "start", so it would stay down',
        'add a "start" hook beside that "stop" hook, or "start": "none" if something else starts the node; then restart the agent',
      );
    });
  }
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

/**
 * Whether the replica has a stop hook but no start hook. A replica's own hooks replace the agent's
 * as a whole.
 */
function lacksStart({ config }: AgentContext, replica: ReplicaName): boolean {
  const { stop, start } = config.replicas[replicaText(replica)]?.hooks ?? config.hooks;
  return stop !== 'none' && start === undefined;
}

/** The exit code of a check that cannot decide. Automake uses the same code for a skipped test. */
const cannotTell = 77;
const longestCheckSeconds = 60;

type CheckedHooks = HookOccasion & { readonly hooks: readonly HookName[] };

/**
 * Runs the `check` of each of these hooks that has one. A check changes nothing, so it needs no
 * ledger, and may run while a hook does.
 */
export async function runHookChecks(
  context: AgentContext,
  given: CheckedHooks,
  check: Check,
): Promise<void> {
  for (const name of given.hooks) {
    const hook = hooksOf(context, given.replica)[name];
    if (hook === 'none' || hook.check === undefined) continue;
    // The stop hook is checked on the side that the node leaves, and other hooks on the opposite
    // side.
    const side = (name === 'stop') === (given.direction === 'forward') ? 'source' : 'target';
    const command = {
      exec: hook.check,
      env: commandEnvironment(hookVariables(context.families, { ...given, side, phase: 'check' })),
      timeoutMs: Math.min(hook.timeoutSeconds, longestCheckSeconds) * 1000,
      maxOutputBytes: 1024 * 1024,
    };
    const named = { ...hook, exec: hook.check, replica: given.replica, name: `${name}-check` };
    const terms = outputTerms(context.config, named);
    await check(`${name} hook works`, 'its check exits with code 0', async () => {
      try {
        await runOperatorCommand(command, terms);
        return 'its check passes';
      } catch (error) {
        const failed = error instanceof OperatorCommandFailed ? error : null;
        const said = failed === null || failed.said === '' ? messageOf(error) : failed.said;
        if (failed?.code === cannotTell) {
          return unchecked(`whether the ${name} hook works: ${said}`, 'make sure of it yourself');
        }
        throw new Obstacle(
          said,
          `fix that on machine ${context.config.host}, or correct the hook and its "check"`,
        );
      }
    });
  }
}

/**
 * Checks the target's URI schemes. A stopped replica's process opens the target itself, and only
 * the configuration says whether the process can.
 */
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

type Hook = ReturnType<typeof hooksOf>[HookName];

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
