/**
 * Shows what a server or its hook has said about a failure. The output goes only to the terminal.
 */
import type { ClusterReportSeen } from '../../../client/temporal/cluster-client.ts';
import { messageOf } from '../../../core/errors.ts';
import { commandsNamedIn } from '../../../core/text/output-file.ts';
import { waitRuleOf } from '../../../core/view/waits.ts';
import type { Job, OutputQuestion } from '../../../remote/contract.ts';
import type { Machines } from '../../../remote/machines.ts';
import type { Servers } from '../../../remote/server-watch.ts';
import { oneLine } from '../../text/output.ts';
import type { Display } from './display.ts';

interface Showing {
  readonly job: Pick<Job, 'rollout'>;
  readonly machines: Machines;
  readonly display: Display;
}

/** A server counts as down after this time, which is longer than a restart takes. */
const downForMs = 6_000;

/**
 * Shows a unit's log once for each failed start or command, and for a server that stays down in its
 * soak.
 */
export async function showUnitLogs(
  run: Showing,
  { records, report }: Servers & { readonly report: ClusterReportSeen | null },
  shown: Set<string>,
): Promise<void> {
  const { waiting, attention, members = [] } = report?.status ?? {};
  const waits = report?.migrations.map(({ status }) => status?.waiting);
  const failures = [waiting, attention, ...(waits ?? [])].filter(
    (one) => waitRuleOf(one?.kind).isFailure,
  );
  await showCommandOutputs(run, [failures, members.map(({ reason }) => reason)], shown);
  for (const { member, phase, condition, unprovenStart, atMs } of records) {
    const hasFailed = report?.status?.members.some(
      (one) => one.member === member && one.stage === 'failed',
    );
    const isDown = phase === 'soak' && condition.kind === 'down' && condition.forMs >= downForMs;
    const lately = { sinceMs: atMs - condition.forMs - downForMs, untilMs: atMs };
    const isWaiting = report?.migrations.some(
      ({ replica, status }) => replica.member === member && status?.waiting?.kind === 'failed',
    );
    const isOver = isWaiting === true || (hasFailed === true && unprovenStart?.untilMs !== atMs);
    const period = isDown ? lately : isOver ? unprovenStart : null;
    const key = `${member} ${isDown ? 'soak' : period?.sinceMs}`;
    if (condition.kind === 'up') shown.delete(`${member} soak`);
    if (period === null || shown.has(key)) continue;
    shown.add(key);
    await showOutput(run, member, { period });
  }
}

/** Shows the validator's output for each server whose own validator refuses its configuration. */
export async function showValidators(run: Showing): Promise<void> {
  for (const { member } of run.job.rollout.members) await showOutput(run, member, { period: null });
}

/**
 * Shows the output of each failed hook, check or adapter command whose private file is named in
 * `said`.
 * @param said what the operator is shown: a plan, or the reasons of a status
 */
export async function showCommandOutputs(
  run: Showing,
  said: unknown,
  shown = new Set<string>(),
): Promise<void> {
  const { cluster, members } = run.job.rollout;
  const text = JSON.stringify(said);
  for (const { member } of members) {
    for (const command of commandsNamedIn(text, { cluster, member })) {
      const key = `${member} command ${command}`;
      if (!shown.has(key)) await showOutput(run, member, { period: null, command });
      shown.add(key);
    }
  }
}

async function showOutput(
  { job, machines, display }: Showing,
  member: string,
  question: Omit<OutputQuestion, 'replica'>,
): Promise<void> {
  const { period, command } = question;
  const { cluster, members } = job.rollout;
  const link = machines.links.get(members.find((one) => one.member === member)?.host ?? '');
  const lines = await link
    ?.call('serverOutput', { replica: { cluster, member }, ...question })
    .catch((error: unknown) => (period === null ? [] : [messageOf(error)]));
  if (lines === undefined || lines.length === 0) return;
  const source =
    command === undefined ? 'its validator reports' : `its "${command}" command printed`;
  const title = `${member}: ${period === null ? source : 'the log of its unit ends with'}`;
  display.write([`${title}:`, ...lines.map((line) => `  | ${oneLine(line)}`)].join('\n'));
}
