/** The steps that run an operator's command: stop, repoint, replace, start, probe. */
import { hasCode } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Phase } from '../../core/phases.ts';
import type { HookName } from '../../schemas/agent-config.ts';
import { copiesOf, type CopyName, type Migration } from '../../storage/binding/migration/copies.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { AgentContext } from '../agent-context.ts';
import type { StepBody } from '../step-runner/step.ts';
import { refuseOtherBackend, requireBackend } from './backend-in-use.ts';
import { hookVariables } from './hook-environment.ts';
import { runHook, waitForPreviousHook, type HookResult } from './hook-runner.ts';
import { outputTerms } from './output-terms.ts';

/**
 * How long a step's first attempt waits for processes that the previous hook left behind. It then
 * fails, so that the status shows the reason while the next attempt waits.
 */
const firstWaitMs = 3_000;

/** A step that runs `hook` with the URIs of the instance that the replica is or will be on. */
export function hookOn(hook: HookName, on: CopyName): StepBody {
  return async ({ context, store, guard, attempt, phase }) => {
    const { migration } = guard;
    const effect = <T>(launch: () => Promise<T>) => guard.effect(launch);
    const { signal } = attempt;
    const asked = { hook, on, store, migration, phase, signal, effect };
    const ran = await runHookOn(context, { ...asked, isFirstAttempt: attempt.attempt === 1 });
    if (ran === null) return { outcome: 'done', info: { hook: 'none' } };
    return { outcome: 'done', info: { hook, ms: Math.round(ran.durationMs) } };
  };
}

/** A run of one of the replica's hooks on behalf of a migration. */
interface MigrationHook {
  readonly hook: HookName;
  readonly on: CopyName;
  readonly store: RecordStore;
  readonly migration: Migration;
  readonly phase: Phase;
  readonly signal: AbortSignal;
  readonly isFirstAttempt?: boolean;
  /** Runs the launch under the record's lock, if the migration is still at that step (OPS-5). */
  readonly effect: <T>(launch: () => Promise<T>) => Promise<T>;
}

/**
 * Returns null if the hook is not configured. A probe also confirms the backend in use (CUT-16).
 * @throws `hook.still-running`, `hook.failed`, `probe.wrong-backend`, `probe.backend-unused`
 */
export async function runHookOn(
  context: AgentContext,
  asked: MigrationHook,
): Promise<HookResult | null> {
  const { hook, on, store, migration, signal } = asked;
  if (hook !== 'probe' || migration.mode === 'live') return runConfigured(context, asked);
  const expected = { replica: store.replica, uris: copiesOf(migration)[on].uris };
  const ran = await runConfigured(context, asked).catch(async (error: unknown) => {
    if (hasCode(error, 'hook.failed')) await refuseOtherBackend(context, expected);
    throw error;
  });
  const hasNode = ran !== null || hooksOf(context, store.replica).start !== 'none';
  // If a replica was handed over to a storage host, the storage host keeps its files behind fences.
  const isHosted = migration.mode === 'binary' && (await store.read())?.primary.parkedTag !== null;
  if (hasNode && !isHosted) await requireBackend(context, expected, signal);
  else await refuseOtherBackend(context, expected);
  return ran;
}

async function runConfigured(
  context: AgentContext,
  asked: MigrationHook,
): Promise<HookResult | null> {
  const { hook, store, signal, effect } = asked;
  const configured = hooksOf(context, store.replica)[hook];
  if (configured === 'none') return null;
  const [command = '', ...args] = configured.exec;
  const ledgerPath = store.directory.hooks;
  const { files } = context;
  const timeoutMs = configured.timeoutSeconds * 1000;
  // A hook of a killed agent may still be running. Wait for it, then report it (OPS-7).
  const leftTimeoutMs = asked.isFirstAttempt === true ? firstWaitMs : timeoutMs;
  await waitForPreviousHook({ files, ledgerPath, timeoutMs, leftTimeoutMs, signal });
  const name = asked.migration.rollback === null ? hook : `${hook}-back`;
  return runHook({
    hook,
    replica: replicaText(store.replica),
    command,
    args,
    env: { ...hookEnvironment(context, asked), QUORUMSHIFT_REPLICA_DIR: store.directory.root },
    timeoutMs,
    ledgerPath,
    output: outputTerms(context.config, { ...configured, replica: store.replica, name }),
    files,
    signal,
    guard: effect,
  });
}

/** The commands that this machine runs for `replica`. */
export function hooksOf(
  { config }: Pick<AgentContext, 'config'>,
  replica: ReplicaName,
): Required<AgentContext['config']['hooks']> {
  return { start: 'none', ...(config.replicas[replicaText(replica)]?.hooks ?? config.hooks) };
}

function hookEnvironment(
  { families }: AgentContext,
  { migration, on, phase, store }: MigrationHook,
): Record<string, string> {
  const copies = copiesOf(migration);
  return hookVariables(families, {
    replica: store.replica,
    migrationId: migration.id,
    direction: migration.rollback === null ? 'forward' : 'back',
    source: copies.original.uris,
    target: copies.new.uris,
    side: copies[on].side,
    phase,
  });
}
