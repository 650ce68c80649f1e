/** Runs one command's part of a migration: the plan, the rollout and the result. */
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';

import { ClusterClient } from '../../client/temporal/cluster-client.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { messageOf } from '../../core/errors.ts';
import { addOverrides, strictTerms } from '../../core/migration/overrides.ts';
import type { Job, MemberRecord } from '../../remote/contract.ts';
import type { Machines } from '../../remote/machines.ts';
import { ServerWatch } from '../../remote/server-watch.ts';
import { temporalFailure, temporalTarget } from '../../worker/temporal/temporal-connection.ts';
import { identity } from '../connection/identity.ts';
import { confirmName } from '../options/confirm-name.ts';
import { clusterPlanText, isRefused } from '../text/cluster-text.ts';
import { durationText, print } from '../text/output.ts';
import type { Draft } from './declared-cluster.ts';
import {
  finalizeText,
  oldFilesText,
  requireMigrated,
  rollbackText,
  withSkipped,
} from './finalizing.ts';
import { awaiting, follow, tellRecords, type Ending } from './follow.ts';
import { attemptsOf } from './next-move.ts';
import { goalOf, usage, type MigrateOptions } from './options.ts';
import { requireTemporal, startControlPlane, type OwnControlPlane } from './own-control-plane.ts';
import {
  hasRun,
  keepOnlyLogs,
  mayHaveLostCommits,
  noteError,
  retireRun,
  runDirectory,
} from './run-directory.ts';
import { skipBeforeAgents } from './skipping.ts';
import { LowDisks } from './space/low-disks.ts';
import { acceptsTrim, planJob } from './space/plan-with-trim.ts';
import { StuckWorkflows } from './stuck-workflows.ts';
import { agentNotes } from './text/agent-text.ts';
import type { Display } from './text/display.ts';
import { machineOf } from './text/progress-text.ts';
import { ask } from './text/prompts.ts';
import { memberResults, resultText, type Outcome } from './text/result-text.ts';
import { showCommandOutputs, showValidators } from './text/server-output.ts';

interface Command {
  readonly options: MigrateOptions;
  readonly machines: Machines;
  readonly display: Display;
}

interface Running extends Command {
  readonly job: Job;
  readonly plane: OwnControlPlane;
  readonly client: ClusterClient;
}

const newRunId = (): string => randomBytes(6).toString('hex');

export async function runJob(command: Command, found: Job | Draft): Promise<void> {
  const { options, machines, display } = command;
  const isContinued = 'runId' in found;
  await requireTemporal(options, display.say);
  const job = isContinued ? await continuedJob(command, found) : await proposedJob(command, found);
  const directory = runDirectory(options, job.runId);
  const isConfirmed = (): boolean => [...machines.links.values()].some((link) => link.job !== null);
  // Ctrl-C at the confirmation prompt must not leave the directory behind either.
  const removeUnused = (): void => {
    if (!isConfirmed()) rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  };
  process.once('exit', removeUnused);
  let plane: OwnControlPlane | undefined;
  let hasEnded = false;
  try {
    const told = isContinued && tellRecords({ ...command, job }, options.finalize === true);
    plane = await awaiting(command, 'the control plane to start', () =>
      startControlPlane(machines, directory, options),
    );
    const records = await told;
    const running = { ...command, job, plane, client: new ClusterClient(plane.clientOptions) };
    if (records !== false) await skipBeforeAgents(running, records);
    await awaiting(command, 'the agents to connect', plane.admitAgents);
    if (options.skip !== undefined) await machines.each((link) => link.keepJob(job));
    if (isContinued || (await confirm(running, found)))
      hasEnded = await carryOut(running, isContinued);
  } catch (error) {
    process.off('exit', removeUnused);
    hasEnded = !isConfirmed();
    display.end();
    const log = await noteError(directory, error);
    if (log !== null) display.say(`the log of this run is kept in ${log}`);
    throw temporalFailure(plane ?? temporalTarget(), error);
  } finally {
    // A failure of the clean-up must not take the place of the result, or of the error.
    const warn = (error: unknown): void =>
      display.say(`warning: the clean-up failed: ${messageOf(error)}`);
    await machines.close().catch(warn);
    await plane?.stop().catch(warn);
    if (hasEnded) await keepOnlyLogs(directory).catch(warn);
  }
}

async function proposedJob({ options, machines, display }: Command, draft: Draft): Promise<Job> {
  const { rollout, addresses } = draft;
  display.write(`\n${draft.description}\n`);
  await machines.each((link, host) => link.call('configure', draft.files.get(host) ?? []));
  const sizes = (await machines.records(rollout)).map(
    ({ member, bytes }) => [member, bytes] as const,
  );
  return {
    rollout,
    goal: goalOf(options),
    addresses,
    bytesBefore: Object.fromEntries(sizes),
    operator: identity(),
    runId: newRunId(),
    isRollingBack: false,
    ...(options.gate !== undefined && { hasGate: true }),
    site: addOverrides({ site: strictTerms }, options.allow),
  };
}

/**
 * Updates an open job for this command, stores it on the machines, and returns it. The job gets a
 * new run unless its run can be resumed here. The workflows of 6acfd42 relied on their command, so
 * new ones continue from the records.
 */
async function continuedJob({ options, machines, display }: Command, found: Job): Promise<Job> {
  const jobs = [...machines.links.values()].map(({ job }) => job);
  const isKnown =
    hasRun(options, found.runId) &&
    !mayHaveLostCommits(runDirectory(options, found.runId)) &&
    jobs.every((it) => it?.runId === found.runId && it.site !== undefined);
  display.say(
    `continuing ${found.rollout.rolloutId}${isKnown ? '' : ' from the records on the machines'}`,
  );
  // A machine may have been disconnected when the rollback was noted.
  const wasRollingBack = jobs.some((it) => it?.isRollingBack);
  if (options.rollback !== true && !wasRollingBack) requireSameGate(found, options);
  // Only a decision about single servers needs the records of all servers.
  const records =
    options.finalize === true || options.skip !== undefined
      ? await machines.records(found.rollout)
      : (await new ServerWatch(machines, found.rollout).refresh()).records;
  const skipped = withSkipped(found, records, options.skip ?? []);
  if (options.finalize === true) {
    if (wasRollingBack && isKnown)
      throw usage('the migration is being rolled back: finish that with --rollback');
    requireMigrated({ ...found, skipped }, records);
    display.write(finalizeText({ ...found, skipped }, records));
    if (options.yes !== true) await confirmName(found.rollout.cluster);
  } else if (options.rollback === true || wasRollingBack) display.write(rollbackText(records));
  const job = {
    ...found,
    // Any other command may migrate a server again, or begin its soak anew.
    ...(options.finalize !== true && { soaked: [] }),
    runId: isKnown ? found.runId : newRunId(),
    operator: identity(),
    isRollingBack: options.rollback ?? (wasRollingBack && options.finalize !== true),
    site: addOverrides(found, options.allow),
  };
  await machines.each((link) => link.keepJob(job));
  if (!isKnown && hasRun(options, found.runId)) await retireRun(runDirectory(options, found.runId));
  // The skips are not stored yet, because the machines get a skip only once the rollout can follow
  // it.
  return { ...job, skipped };
}

/**
 * Checks that `--gate` is given exactly if the migration began with a gate. The machines do not
 * store the gate's command, because any of them could then make this machine run another command.
 */
function requireSameGate({ hasGate = false }: Job, { gate }: MigrateOptions): void {
  if (hasGate && gate === undefined)
    throw usage('the migration began with a gate: give --gate again, or "--gate true" to pass it');
  if (!hasGate && gate !== undefined)
    throw usage('the migration began without a gate, and cannot get one: remove --gate');
}

/** Shows the plan, and gives the machines their job if it is confirmed. */
async function confirm(running: Running, draft: Draft): Promise<boolean> {
  const { inventory, notes } = draft;
  const { options, machines, display, job, plane, client } = running;
  const { rollout } = job;
  const plan = await awaiting(running, 'the checks of the servers', () =>
    planJob(client, job, draft.recoversUntilMs),
  );
  const members = plan.members.map((one) => ({ ...one, host: machineOf(job, one.member) }));
  display.write(
    clusterPlanText({ ...plan, members }, rollout.policy.replica.bytesPerSecond, 'migrate'),
  );
  if (await acceptsTrim(plan, options)) {
    job.site = addOverrides(job, ['trim-source']);
    return confirm(running, draft);
  }
  await showValidators(running);
  await showCommandOutputs(running, plan);
  const agents = agentNotes([...machines.links.values()]);
  for (const note of [...agents, ...notes]) display.write(`\n${note}`);
  const soak = durationText(rollout.policy.soakSeconds * 1000);
  const then =
    rollout.policy.finalize === 'manual'
      ? `and soak for ${soak}`
      : `soak for ${soak}, and then finalize, which ${oldFilesText(job)}`;
  const question = `\nMigrate ${members.length === 1 ? 'this server' : 'one server at a time'}, ${then}?`;
  const isPossible = !isRefused(plan) && options.dryRun !== true;
  if (!isPossible || !(options.yes ?? (await ask(question, 'yes', 'no')) === 'yes')) {
    const result = { t: 'plan', cluster: rollout.cluster, rollout, ...plan };
    const nothing = draft.recoversUntilMs === undefined ? 'Nothing' : 'Nothing else';
    print(options.output, result, () => `\n${nothing} was changed.`);
    if (isRefused(plan) || isPossible) process.exitCode = exitCodes.refused;
    return false;
  }
  await plane.showOnPage(inventory);
  await machines.each((link) => link.keepJob(job));
  return true;
}

/**
 * Follows the rollout until it ends or needs the operator, prints the result, and sets the exit
 * code.
 * @returns whether the migration has ended, and the agents are removed
 */
async function carryOut(running: Running, isContinued: boolean): Promise<boolean> {
  const { options, machines, display, job, plane } = running;
  const { cluster, rolloutId } = job.rollout;
  if (plane.page !== null) display.say(`web page: ${plane.page}`);
  const watch = new ServerWatch(machines, job.rollout);
  const ending = await followToEnd(running, watch, isContinued);
  display.end();
  const outcome = outcomeOf(ending, watch.latest.records);
  if (outcome === 'stuck') await showValidators(running);
  const isAtRest = outcome !== 'stuck' && watch.latest.unreachable.length === 0;
  const uses = isAtRest
    ? await machines.each((link) => link.call('diskUse', job.rollout).catch(() => []))
    : [];
  if (ending.question === null) await machines.uninstall();
  const isRollingBack = ending.decision === 'rollback';
  const members = memberResults(job, watch.latest, uses.flat());
  const result = {
    t: 'migrate',
    cluster,
    rolloutId,
    outcome,
    members,
    directory: runDirectory(options, job.runId),
  } as const;
  print(options.output, result, () => resultText(result, { ...job, isRollingBack }));
  const isDown = members.some(({ server }) => server === 'down');
  const unlessDown = isDown ? exitCodes.needsOperator : exitCodes.ok;
  process.exitCode = {
    finalized: isRollingBack ? exitCodes.missed : unlessDown,
    soaked: exitCodes.ok,
    'rolled-back': isRollingBack ? exitCodes.ok : exitCodes.rolledBack,
    partly: exitCodes.partly,
    stuck: exitCodes.needsOperator,
  }[outcome];
  return ending.question === null;
}

async function followToEnd(
  running: Running,
  watch: ServerWatch,
  isContinued: boolean,
): Promise<Ending> {
  const { options, machines, job, plane } = running;
  const attempts = attemptsOf(await watch.refresh());
  const decision = job.isRollingBack ? 'rollback' : options.finalize === true ? 'finalize' : null;
  const ended = new AbortController();
  const { signal } = ended;
  const mayAsk = options.yes !== true && process.stdin.isTTY;
  const reading = watch.keepReading(signal);
  const beside = [
    plane.ended,
    ...[...machines.links.values()].map((link) => link.stayConnected(job.runId, plane.namespace)),
  ];
  const migrations = new MigrationClient(plane.clientOptions);
  const lowDisks = new LowDisks({ ...running, migrations, watch, mayAsk });
  const ending = follow(
    {
      ...running,
      watch,
      migrations,
      lowDisks,
      stuck: new StuckWorkflows(plane.clientOptions, job.rollout, running.display.say),
      page: plane.page,
      mayAsk,
      signal,
      allowed: new Set(options.allow),
      lift: options.lift,
    },
    { decision, retry: isContinued ? attempts : null },
  );
  try {
    return await Promise.race([ending, Promise.all(beside).then(() => ending)]);
  } finally {
    ended.abort();
    await reading;
  }
}

function outcomeOf(
  { question, decision, report }: Ending,
  records: readonly MemberRecord[],
): Outcome {
  if (question !== null) return question === 'soaked' ? question : 'stuck';
  const finalized = records.filter(({ state }) => state === 'finalized').length;
  // A member that needed no migration has no migration record.
  const isComplete = decision !== 'rollback' && report?.outcome === 'finalized';
  if (isComplete || finalized === records.length) return 'finalized';
  return finalized === 0 ? 'rolled-back' : 'partly';
}
