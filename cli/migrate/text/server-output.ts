/** Shows what a server itself has said about a failure. It goes only to the terminal. */
import type { ClusterReportSeen } from '../../../client/temporal/cluster-client.ts';
import { messageOf } from '../../../core/errors.ts';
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

/** A restart takes less. */
const downForMs = 6_000;

/** Once for each failure of a start, and for a server that stays down in its soak. */
export async function showUnitLogs(
  run: Showing,
  { records, report }: Servers & { readonly report: ClusterReportSeen | null },
  shown: Set<string>,
): Promise<void> {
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
    await showOutput(run, member, period);
  }
}

/** For each server whose own validator refuses its configuration. */
export async function showValidators(run: Showing): Promise<void> {
  for (const { member } of run.job.rollout.members) await showOutput(run, member, null);
}

async function showOutput(
  { job, machines, display }: Showing,
  member: string,
  period: OutputQuestion['period'],
): Promise<void> {
  const { cluster, members } = job.rollout;
  const link = machines.links.get(members.find((one) => one.member === member)?.host ?? '');
  const lines = await link
    ?.call('serverOutput', { replica: { cluster, member }, period })
    .catch((error: unknown) => (period === null ? [] : [messageOf(error)]));
  if (lines === undefined || lines.length === 0) return;
  const title = `${member}: ${period === null ? 'its validator reports' : 'the log of its unit ends with'}`;
  display.write([`${title}:`, ...lines.map((line) => `  | ${oneLine(line)}`)].join('\n'));
}
