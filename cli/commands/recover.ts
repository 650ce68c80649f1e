/** `quorumshift recover`: shows its plan, and carries it out when the operator confirms. */
import type { StepProgress } from '../../activities/contract.ts';
import { exitCodes, remedyFor } from '../../core/error-registry.ts';
import { fail, QuorumshiftError } from '../../core/errors.ts';
import { parseReplica, replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Loss } from '../../core/migration/losses.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { readControl } from '../../storage/binding/record/control-file.ts';
import { ownReader } from '../../storage/os/own-reader.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { agentContext } from '../../worker/agent/configured-agent.ts';
import { processLog } from '../../worker/process-log.ts';
import { recoverReplica } from '../../worker/recovery/recover-replica.ts';
import {
  recoveryObstacles,
  recoverySteps,
  type RecoveryOrder,
} from '../../worker/recovery/recovery-plan.ts';
import { identity } from '../connection/identity.ts';
import { localRecord, storeOf } from '../connection/machine-record.ts';
import { askForName } from '../options/confirm-name.ts';
import { interruptedCode, onStop } from '../stop-signals.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { ProgressLine } from '../text/progress.ts';
import { recoveredText, recoveryPlanText, type ShownPlan } from '../text/recovery-text.ts';

interface RecoverOptions {
  readonly config: string;
  readonly rollback?: boolean;
  readonly approve?: string;
  readonly accept?: readonly Loss[];
  readonly standalone?: boolean;
  readonly note?: string;
  readonly yes?: boolean;
  readonly output: OutputFormat;
}

export async function recover(text: string, options: RecoverOptions): Promise<void> {
  const replica = parseReplica(text);
  const order = orderOf(options);
  const config = await readAgentConfig(options.config);
  const found = await planOf(await localRecord(replica, config.stateDir), order, config);
  const plan = { ...found, config: options.config };
  const { record, steps, obstacles } = plan;
  const [obstacle] = obstacles;
  if (steps.length === 0 && obstacle === undefined) return printEnd(record, options);
  if (options.yes !== true) {
    printPlan(plan, options);
    if (obstacle !== undefined || !process.stdin.isTTY) {
      process.exitCode = obstacle?.definition.exitCode ?? exitCodes.needsOperator;
      return;
    }
    const before = 'To carry this out now';
    await askForName(text, { before, without: 'nothing was changed' });
  } else if (obstacle !== undefined) throw obstacle;
  await carryOut(replica, { order, config, options });
}

/** @throws `usage.invalid` */
function orderOf({ rollback, approve, accept, standalone, note }: RecoverOptions): RecoveryOrder {
  const reason = note?.trim() ?? '';
  if ((standalone === true) !== (reason !== '')) {
    throw fail('usage.invalid', {
      reason:
        '--standalone and --note must be used together: the note explains why the group can lose this member',
    });
  }
  return {
    by: identity(),
    isBack: rollback === true,
    approved: approve ?? null,
    accepted: accept ?? [],
    standalone: standalone === true ? reason : null,
  };
}

async function planOf(
  record: BindingRecord,
  order: RecoveryOrder,
  config: AgentConfig,
): Promise<Omit<ShownPlan, 'config'>> {
  const steps = recoverySteps(record, order);
  const away =
    record.migration?.mode === 'live' && steps.length > 0
      ? await hostProblem(record.replica, config)
      : [];
  const { files, directory } = storeOf(record.replica, config.stateDir);
  const isPaused = steps.length > 0 && (await readControl(files, directory)).paused;
  return { record, steps, obstacles: [...recoveryObstacles(record, order), ...away], isPaused };
}

/** A live replica is moved by its storage host, which has to answer. */
async function hostProblem(
  replica: ReplicaName,
  { hostAdminSocket: socket }: AgentConfig,
): Promise<QuorumshiftError[]> {
  try {
    await AdminClient.use({ socket }, (client) => client.show(replicaText(replica)));
    return [];
  } catch (error) {
    if (error instanceof QuorumshiftError) return [error];
    throw error;
  }
}

async function carryOut(
  replica: ReplicaName,
  given: {
    readonly order: RecoveryOrder;
    readonly config: AgentConfig;
    readonly options: RecoverOptions;
  },
): Promise<void> {
  const { order, config, options } = given;
  const stop = new AbortController();
  onStop(() => stop.abort());
  const log = processLog('recover', options.output === 'text' ? 'text' : 'json');
  const context = await agentContext(config, log);
  const progress = new StepProgressLine();
  try {
    const record = await recoverReplica(
      context,
      { replica, ...order },
      {
        signal: stop.signal,
        onProgress: (now) => progress.update(now),
      },
    );
    printEnd(record, options, true);
    const isBack = record.migration === null && record.lastEnded?.result === 'rolled-back';
    if (isBack && !order.isBack) process.exitCode = exitCodes.rolledBack;
  } catch (error) {
    if (!stop.signal.aborted) throw error;
    log(`stopped: run the same command to continue with ${replicaText(replica)}`);
    process.exitCode = interruptedCode;
  } finally {
    progress.end();
  }
}

/** Prints a separate line for each step, because each step has its own rate. */
class StepProgressLine {
  #phase = '';
  #line = new ProgressLine();

  update({ phase, bytesDone, bytesTotal }: StepProgress): void {
    if (phase !== this.#phase) {
      this.end();
      this.#phase = phase;
      this.#line = new ProgressLine();
    }
    this.#line.update({ label: phase, bytesDone, bytesTotal });
  }

  end(): void {
    this.#line.end();
  }
}

function printPlan(plan: ShownPlan, { output }: RecoverOptions): void {
  const { record, steps, isPaused } = plan;
  const obstacles = plan.obstacles.map(({ code, message, definition }) => {
    return { code, message, remedy: remedyFor(definition, ownReader()) };
  });
  const value = { t: 'recovery-plan', record, steps, isPaused, obstacles };
  print(output, value, () => recoveryPlanText(plan));
}

function printEnd(
  record: BindingRecord,
  { output, config }: RecoverOptions,
  hasActed = false,
): void {
  print(output, { t: 'recovered', record }, () => recoveredText(record, config, hasActed));
}
