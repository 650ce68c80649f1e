/** A running migration as a table, and as the events that a pipe gets instead. Pure. */
import type { ClusterReportSeen } from '../../../client/temporal/cluster-client.ts';
import { isInTransition, phaseDescription } from '../../../core/phases.ts';
import { clusterView, type MemberView } from '../../../core/view/cluster-view.ts';
import type { Condition, Job, MemberRecord } from '../../../remote/contract.ts';
import type { Servers } from '../../../remote/server-watch.ts';
import { oneLine } from '../../text/output.ts';
import { textTable } from '../../text/text-table.ts';
import { progressNews } from '../../watch/watched.ts';
import { isDenied } from '../next-move.ts';
import type { ProgressEvent } from './display.ts';
import { longWaitLine } from './long-waits.ts';
import { failureLines, finalizingText, soakEvents, waitLines } from './wait-text.ts';

export interface Progress extends Servers {
  readonly job: Pick<Job, 'rollout' | 'addresses'>;
  /** Null without a control plane. */
  readonly report: ClusterReportSeen | null;
  /** The operator has decided to finalize, so the soak is over whatever the status says. */
  readonly isFinalizing?: boolean;
}

/** An election, a restart or an automatic unseal takes less. */
const passingMs = { silent: 30_000, sealed: 3_000 };

const barCells = 10;

const conditionTexts: Readonly<Record<Condition['kind'], string>> = {
  up: 'up',
  denied: 'up',
  sealed: 'sealed',
  down: 'down',
  silent: 'no answer',
  unknown: 'unknown',
};

/** Where the phase's id is not the word that an operator knows. */
const stepTexts: Readonly<Record<string, string>> = {
  swap: 'cutover',
  look: 'check files',
  admit: 'cutover',
  'digest-again': 'validate',
  untouched: 'not started',
  'rolled-back': 'rolled back',
};

export const secondsText = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

export function machineOf({ rollout, addresses }: Progress['job'], member: string): string {
  return addresses[rollout.members.find((one) => one.member === member)?.host ?? ''] || 'localhost';
}

export function progressTable(progress: Progress): string {
  const { job, records, unreachable } = progress;
  const rows = job.rollout.members.map(({ member }) => {
    const record = records.find((one) => one.member === member);
    const names = [member, machineOf(job, member)];
    if (record === undefined || unreachable.includes(member)) return [...names, '-', 'unreachable'];
    const { condition, downtimeMs, sealedMs, downMs } = record;
    const view = viewOf(progress, member);
    const bar = barText(view?.progress?.percent ?? null);
    const downtime = secondsText(downtimeMs + sealedMs + downMs);
    return [
      ...names,
      condition.role ?? '-',
      conditionTexts[condition.kind],
      stepOf(record, view),
      bar,
      downtime,
    ];
  });
  const head = [
    'server',
    'machine',
    'role',
    'state',
    'step',
    'progress'.padEnd(barCells + 5),
    'downtime',
  ];
  const table = textTable([head, ...rows.map((row) => row.map(oneLine))]);
  const waits = waitsOf(progress).map((line) => `waiting  ${oneLine(line)}`);
  return [`quorum   ${quorumText(progress)}`, '', table, '', ...waits].join('\n');
}

export function progressEvents(progress: Progress): ProgressEvent[] {
  const reached = reachedOf(progress);
  const ordinary = [
    `quorum: ${quorumText(progress)}`,
    ...reached.flatMap((record) => stepEvents(record, progress)),
    ...waitsOf(progress).map((line) => `waiting: ${line}`),
  ];
  const troubles = [
    ...progress.problems,
    ...reached.flatMap(({ member, warnings }) =>
      warnings.map((text) => `${member}: warning: ${text}`),
    ),
    ...reached.flatMap((record) => troubleOf(record, machineOf(progress.job, record.member)) ?? []),
    ...(progress.report === null ? [] : failureLines(progress.report)),
  ];
  const unsealed = reached
    .filter(({ condition }) => condition.kind === 'up' || condition.kind === 'denied')
    .map(({ member }) => member);
  return [
    ...ordinary.map((text) => ({ text, isInTable: true })),
    ...troubles.map((text) => ({ text })),
    ...(progress.report === null ? [] : soakEvents(progress.report, unsealed)),
  ];
}

function reachedOf({ records, unreachable }: Progress): MemberRecord[] {
  return records.filter(({ member }) => !unreachable.includes(member));
}

function viewOf({ report }: Progress, member: string): MemberView | undefined {
  return report === null
    ? undefined
    : clusterView(report).members.find((one) => one.member === member);
}

function waitsOf(progress: Progress): string[] {
  const sealed = reachedOf(progress)
    .filter(({ condition }) => condition.kind === 'sealed' && condition.forMs >= passingMs.sealed)
    .map(
      ({ member, condition: { keys, command = 'vault' } }) =>
        `${member} is sealed: run "${command} operator unseal" on ${machineOf(progress.job, member)}${keys ? ` (${keys.entered} of ${keys.needed} keys entered)` : ''}`,
    );
  const long = reachedOf(progress).flatMap(
    (record) => longWaitLine(record, viewOf(progress, record.member)) ?? [],
  );
  const { report, isFinalizing = false } = progress;
  const without = isFinalizing ? [finalizingText] : [];
  return [...sealed, ...long, ...(report === null ? without : waitLines(report, isFinalizing))];
}

function quorumText(progress: Progress): string {
  const { members } = progress.job.rollout;
  const reached = reachedOf(progress);
  const voters =
    Math.max(0, ...progress.records.map(({ condition }) => condition.voters)) || members.length;
  // A server that is leaving the group still answers, but without a role.
  const mayVote = ({ kind, role }: Condition): boolean =>
    role !== 'learner' &&
    (voters >= members.length || kind !== 'up' || (role !== null && role !== 'unknown'));
  const count = (...kinds: Condition['kind'][]): number =>
    reached.filter(({ condition }) => kinds.includes(condition.kind) && mayVote(condition)).length;
  if (reached.length === 0 || count('unknown') > 0) return 'unknown';
  const needed = Math.floor(voters / 2) + 1;
  const leader = reached.find(({ condition }) => condition.role === 'leader')?.member;
  const hasLeader = reached.some(({ condition }) => condition.hasLeader);
  // The servers are read at different moments.
  const up = Math.min(voters, count('up', 'denied'));
  const leads =
    leader === undefined ? `${hasLeader ? 'a' : 'no'} leader is known` : `${leader} leads`;
  const unknown = Math.min(voters - up, count('silent') + progress.unreachable.length);
  const known = unknown === 0 ? `${up} up` : `${up} up, ${unknown} unknown`;
  if (voters > members.length)
    return `${members.length} of ${voters} voters watched, ${known}; ${leads}`;
  const counted = unknown === 0 ? `${up} of ${voters} voters up` : `${voters} voters: ${known}`;
  return `${counted}, ${needed} needed; ${up + unknown < needed ? 'THE CLUSTER IS DOWN' : leads}`;
}

function stepOf(
  { phase, state, isRollingBack }: MemberRecord,
  view: MemberView | undefined,
): string {
  const step = view?.phase ?? phase ?? state;
  if (step === 'untouched' && view?.headline.state === 'preflight') return 'check';
  const plain = isRollingBack ? step.replace(/^rollback-|-back$/, '') : step;
  const text = `${isRollingBack ? 'back: ' : ''}${stepTexts[plain] ?? plain}`;
  return view?.waiting?.kind === 'failed' ? `${text} failed` : text;
}

function barText(percent: number | null): string {
  if (percent === null) return '';
  return `${'█'.repeat(Math.floor((percent * barCells) / 100)).padEnd(barCells, '░')} ${percent}%`;
}

function stepEvents({ member, state, condition }: MemberRecord, progress: Progress): string[] {
  const view = viewOf(progress, member);
  const phase =
    progress.isFinalizing === true && view?.phase === 'soak' ? null : (view?.phase ?? null);
  const ended = state === 'open' || state === 'untouched' ? [] : [stepTexts[state] ?? state];
  const steps =
    phase === null
      ? ended
      : [
          phaseDescription(phase, view?.direction),
          ...progressNews(stepTexts[phase] ?? phase, view?.progress ?? null),
        ];
  const runs =
    condition.kind === 'unknown'
      ? []
      : [`${member} is ${condition.kind === 'down' ? 'down' : 'running'}`];
  return [...steps.map((step) => `${member}: ${step}`), ...runs];
}

function troubleOf({ member, phase, condition }: MemberRecord, machine: string): string | null {
  const { kind, forMs, problem } = condition;
  if (isDenied(condition))
    return `${member} refuses the stored credentials, which may have expired (${problem}); run the command again with new ones`;
  if (kind === 'down')
    return isInTransition(phase)
      ? null
      : `${member} is down on ${machine}, and the migration did not stop it; repair and start it${phase === null ? '' : ', or press Ctrl-C and add --rollback, which is faster than waiting for its probes'}`;
  const isLasting = kind !== 'sealed' && problem !== null && forMs >= passingMs.silent;
  return isLasting ? `${member} does not report its state: ${problem}` : null;
}
