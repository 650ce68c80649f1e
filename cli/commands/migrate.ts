/**
 * `quorumshift migrate`: migrates one cluster without an installed control plane. It has no engine
 * of its own. It uploads agents, runs the control plane of `dev`, and makes an operator's requests.
 */
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';

import { exitCodes } from '../../core/error-registry.ts';
import { isName } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import type { ProgramName } from '../../core/raft/programs.ts';
import { temporalFailure, temporalTarget } from '../../worker/temporal/temporal-connection.ts';
import { identity } from '../connection/identity.ts';
import type { Job, MemberRecord } from '../../remote/contract.ts';
import type { Draft } from '../migrate/declared-cluster.ts';
import { findJob } from '../migrate/find-job.ts';
import { ask, follow } from '../migrate/follow.ts';
import { Machines } from '../../remote/machines.ts';
import { resultOf, resultText, type Outcome } from '../migrate/migrate-text.ts';
import { goalOf, requireOneEach, usage, type MigrateOptions } from '../migrate/options.ts';
import { startControlPlane, type OwnControlPlane } from '../migrate/own-control-plane.ts';
import { rolloutDriver, type Driver } from '../migrate/rollout-driver.ts';
import { hasRun, keepOnlyLogs, runDirectory } from '../migrate/run-directory.ts';
import { singlesDriver } from '../migrate/singles-driver.ts';
import { packUpload } from '../../remote/upload.ts';
import { confirmName } from '../options/confirm-name.ts';
import { interruptedCode } from '../stop-signals.ts';
import { durationText, oneLine, print } from '../text/output.ts';

interface Command {
  readonly options: MigrateOptions;
  readonly machines: Machines;
  /** Text for people, which does not mix with JSON. */
  readonly write: (text: string) => void;
  readonly say: Log;
}

interface Running extends Command {
  readonly runId: string;
  readonly plane: OwnControlPlane;
  readonly driver: Driver;
  readonly records: () => Promise<MemberRecord[]>;
}

export async function migrate(program: ProgramName | undefined, given: MigrateOptions) {
  const options = { ...given, program };
  requireUsable(options);
  requireOneEach(options);
  const stream = options.output === 'text' ? process.stdout : process.stderr;
  const write = (text: string) => void stream.write(`${text}\n`);
  const say: Log = (line) => write(`${new Date().toTimeString().slice(0, 8)} ${oneLine(line)}`);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.once(signal, () => {
      say('interrupted; a stopped server restarts by itself, and the same command continues');
      process.exit(interruptedCode);
    });
  }
  const machines = new Machines(await packUpload(), say);
  try {
    const found = await findJob(machines, options);
    const { cluster, rolloutId } = found.rollout;
    if ('hasWork' in found && !found.hasWork) {
      const result = { t: 'migrate', cluster, outcome: 'unchanged' };
      print(options.output, result, () => `Every server is on ${options.to} already.`);
    } else if ('runId' in found && options.dryRun === true) {
      const result = { t: 'migrate', cluster, rolloutId, outcome: 'open' };
      print(options.output, result, () => `Migration ${rolloutId} is open, and would continue.`);
    } else await run({ options, machines, write, say }, found);
  } finally {
    await machines.close();
  }
}

function requireUsable(options: MigrateOptions): void {
  const { program, inventory, policy, agentConfig, cluster, yes, dryRun, rollback } = options;
  if (program !== undefined && (inventory ?? policy ?? agentConfig) !== undefined)
    throw usage('name either a program, or --inventory and --policy');
  if (cluster !== undefined && !isName(cluster))
    throw usage('--cluster must be 1 to 64 letters, digits, ".", "_" or "-"');
  if (!(yes ?? dryRun ?? rollback ?? process.stdin.isTTY))
    throw usage('migrate needs a terminal to ask for confirmation; use --yes or --dry-run');
}

async function run(command: Command, found: Job | Draft): Promise<void> {
  const { options, machines, say } = command;
  const { rollout } = found;
  const isContinued = 'runId' in found;
  const jobs = () => [...machines.links.values()].map(({ job }) => job);
  const isKnown =
    isContinued && hasRun(options, found.runId) && jobs().every((it) => it?.runId === found.runId);
  const runId = isKnown ? found.runId : randomBytes(6).toString('hex');
  const directory = runDirectory(options, runId);
  if (isContinued) {
    say(`continuing ${rollout.rolloutId}${isKnown ? '' : ' from the records on the machines'}`);
    if (options.finalize === true && options.yes !== true) await confirmName(rollout.cluster);
    // A machine may have been disconnected when the rollback was noted.
    const wasRollingBack = options.finalize !== true && jobs().some((it) => it?.isRollingBack);
    const isRollingBack = options.rollback ?? wasRollingBack;
    const job = { ...found, runId, operator: identity(), isRollingBack };
    await machines.each((link) => link.keepJob(job));
  } else {
    command.write(`\n${found.description}\n`);
    await machines.each((link, host) => link.call('configure', found.files.get(host) ?? []));
  }
  // Ctrl-C at the question leaves nothing behind either.
  process.once('exit', () => {
    if (!isContinued && !jobs().some(Boolean))
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  let plane: OwnControlPlane | undefined;
  let hasEnded = false;
  try {
    plane = await startControlPlane(machines, directory, say);
    const records = () => machines.records(rollout);
    const driverOf = rollout.members.length > 2 ? rolloutDriver : singlesDriver;
    const driver = driverOf({
      clientOptions: plane.clientOptions,
      rollout,
      records,
      undoesFailedStart: options.program !== undefined,
    });
    const running = { ...command, runId, plane, driver, records };
    if (!isContinued) await propose(running, found);
    const [job] = jobs();
    if (job) hasEnded = await carryOut(running, job, isContinued);
  } catch (error) {
    throw temporalFailure(plane ?? temporalTarget(), error);
  } finally {
    await machines.close();
    await plane?.stop();
    if (hasEnded) await keepOnlyLogs(directory);
  }
}

/** Shows the plan, and gives the machines their job if it is confirmed. */
async function propose(running: Running, { rollout, addresses, inventory }: Draft): Promise<void> {
  const { options, machines, runId, write } = running;
  const { plan, text, isRefused } = await running.driver.plan();
  write(text);
  const soak = durationText(rollout.policy.soakSeconds * 1000);
  const question = `Migrate one server at a time, and soak for ${soak}?`;
  const isPossible = !isRefused && options.dryRun !== true;
  if (!isPossible || !(options.yes ?? (await ask(question, 'yes', 'no')) === 'yes')) {
    const result = { t: 'plan', cluster: rollout.cluster, rollout, ...plan };
    print(options.output, result, () => 'Nothing was changed.');
    if (isRefused || isPossible) process.exitCode = exitCodes.refused;
    return;
  }
  await running.plane.showOnPage(inventory);
  const sizes = (await running.records()).map(({ member, bytes }) => [member, bytes] as const);
  const job = {
    rollout,
    goal: goalOf(options),
    addresses,
    bytesBefore: Object.fromEntries(sizes),
    operator: identity(),
    runId,
    isRollingBack: false,
  };
  await machines.each((link) => link.keepJob(job));
}

/** @returns whether the migration has ended, and the agents are removed */
async function carryOut(running: Running, job: Job, isContinued: boolean): Promise<boolean> {
  const { options, machines, plane, runId, say } = running;
  let { isRollingBack } = job;
  say(`web page: ${plane.page}`);
  const state = await Promise.race([
    follow({
      ...running,
      isContinued,
      decision: isRollingBack ? 'rollback' : options.finalize === true ? 'finalize' : null,
      mayAsk: options.yes !== true && process.stdin.isTTY,
      noteRollback: async () => {
        isRollingBack = true;
        await machines.each((link) => link.keepJob({ ...job, isRollingBack }));
      },
    }),
    plane.ended,
    ...[...machines.links.values()].map((link) => link.stayConnected(runId, plane.namespace, say)),
  ]);
  const records = await running.records();
  const hasEnded = state === 'ended' && records.every((record) => record.state !== 'open');
  const isComplete = hasEnded && !isRollingBack && (await running.driver.isComplete());
  const outcome = hasEnded ? endOf(records, isComplete) : state === 'soaked' ? state : 'stuck';
  if (hasEnded) await machines.uninstall();
  const result = resultOf(job, outcome, records, runDirectory(options, runId));
  print(options.output, result, () => resultText(result, job));
  process.exitCode = {
    finalized: isRollingBack ? exitCodes.missed : exitCodes.ok,
    soaked: exitCodes.ok,
    'rolled-back': isRollingBack ? exitCodes.ok : exitCodes.rolledBack,
    partly: exitCodes.partly,
    stuck: exitCodes.needsOperator,
  }[outcome];
  return hasEnded;
}

function endOf(records: readonly MemberRecord[], isComplete: boolean): Outcome {
  const finalized = records.filter(({ state }) => state === 'finalized').length;
  if (isComplete || finalized === records.length) return 'finalized';
  return finalized === 0 ? 'rolled-back' : 'partly';
}
