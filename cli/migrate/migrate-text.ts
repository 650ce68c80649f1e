/** The progress and the result of `migrate`. Nothing is redrawn, so the plan stays in view. */
import type { MemberView } from '../../core/view/cluster-view.ts';
import type { Wait } from '../../core/view/run-view.ts';
import { bytesText, oneLine } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';
import { stateText } from '../text/view-text.ts';
import { progressNews } from '../watch/watched.ts';
import { home, type Job, type MemberRecord } from '../../remote/contract.ts';

export function memberNews(
  view: Pick<MemberView, 'member' | 'headline' | 'phase' | 'progress' | 'waiting'>,
): string[] {
  const { member, headline, phase, progress, waiting } = view;
  if (headline.state === 'pending' || headline.state === 'waiting-rollout') return [];
  const lines = [
    stateText(headline),
    ...progressNews(phase ?? 'check', progress),
    ...waitNews(waiting),
  ];
  return lines.map((line) => `${member}: ${line}`);
}

export function soakNews(endsMs: number | null): string[] {
  if (endsMs === null) return [];
  return [
    `the soak ends at ${new Date(endsMs).toLocaleString('sv')}; you can press Ctrl-C, and return later`,
  ];
}

export function waitNews(waiting: Wait | null, failure: string | null = null): string[] {
  if (failure !== null) return [`failed: ${failure}`];
  // The members' own lines say more than a rollout that waits for one of them.
  if (waiting === null || (waiting.kind === 'member' && /^(wait|see )/.test(waiting.remedy)))
    return [];
  const isRoutine = waiting.remedy.startsWith('wait') || waiting.kind === 'finalize';
  return [`waiting: ${waiting.reason}${isRoutine ? '' : ` (${waiting.remedy})`}`];
}

export type Outcome = 'finalized' | 'rolled-back' | 'partly' | 'soaked' | 'stuck';

export function resultOf(
  job: Job,
  outcome: Outcome,
  records: readonly MemberRecord[],
  logs: string,
) {
  const { cluster, rolloutId } = job.rollout;
  const members = records.map(({ member, state, storage, downtimeMs, bytes, proof, kept }) => {
    const sizes = { bytesBefore: job.bytesBefore[member] ?? 0, bytesAfter: bytes };
    return { member, state, storage, downtimeMs, ...sizes, proof, kept };
  });
  return { t: 'migrate', cluster, rolloutId, outcome, members, directory: logs };
}

export function resultText(
  { outcome, members, directory }: ReturnType<typeof resultOf>,
  { goal }: Job,
): string {
  const rows = members.map(({ member, storage, downtimeMs, bytesBefore, bytesAfter, proof }) => {
    const sizes = [bytesBefore, bytesAfter].map(bytesText);
    const downtime = `${(downtimeMs / 1000).toFixed(1)} s`;
    return [member, storage, downtime, ...sizes, proof?.slice(0, 16) ?? '-'].map(oneLine);
  });
  const table = textTable([['server', 'storage', 'downtime', 'before', 'after', 'proof'], ...rows]);
  const stays = `Until then, the agents stay in ${home}, and the keys in ${directory}.`;
  const removed = [
    'The agents, tokens and keys are removed. These records and files stay:',
    ...members.map(({ member, kept }) => `  ${oneLine(`${member}: ${kept.join(', ')}`)}`),
    `  here: ${directory} (audit log)`,
  ].join('\n');
  const setting = goal.includes('--to')
    ? '\nThe log store is set in each migrated server’s configuration. If a tool manages those files, make the same change there.'
    : '';
  const ending = {
    finalized: `Finalized. ${removed}${setting}`,
    'rolled-back': `Rolled back. ${removed}`,
    partly: `Only some servers were migrated. ${removed}${setting}`,
    soaked: `The soak has ended. Run this command again with --finalize or --rollback.\n${stays}${setting}`,
    stuck: `The migration has stopped. Fix the cause and run this command again, or add --rollback.\n${stays}`,
  };
  return `\n${table}\n\n${ending[outcome]}`;
}
