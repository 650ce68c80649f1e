/** Whether a request would be accepted and then wait, by the table of holds (OPS-25). Pure. */
import { coversEverything, standingAt, type WithFreezes } from '../migration/freezes.ts';
import { whyHeld, type HeldAction, type HoldKind } from '../migration/hold-table.ts';
import { isAbove, type Situation } from '../situation/situation.ts';
import type { RunView } from './run-view.ts';

export interface HeldRun extends WithFreezes {
  readonly summary: Pick<RunView, 'waiting'> & { readonly mode?: string | null };
  readonly situation?: Situation | undefined;
}

type Kind = 'replica' | 'cluster' | 'fleet';

/** Why the effect of the request would wait; null if it would not. */
export function whyRequestWaits(
  run: HeldRun,
  {
    kind,
    request,
    nowMs,
  }: { readonly kind: Kind; readonly request: string; readonly nowMs: number },
): string | null {
  const action = actionOf(kind, request, run);
  // A resume says itself which pauses it lifts.
  const pauses = request === 'resume' ? [] : pausesOf(run.situation);
  return action && whyHeld([...pauses, ...delaysOf(kind, run, nowMs)], action);
}

function actionOf(kind: Kind, request: string, { summary }: HeldRun): HeldAction | null {
  if (request === 'complete') return 'finalize';
  // A fleet that is held passes no rollback on to its clusters.
  if (request === 'rollback') return kind === 'fleet' ? 'earlier-rollback' : 'rollback';
  if (kind !== 'replica') return request === 'approve' || request === 'resume' ? 'begin' : null;
  if (request !== 'approve') return null;
  return summary.mode === 'live' ? 'cut-over-live' : 'bring-back';
}

/** Those of the run and of its parents. A part's pause holds only that part. */
function pausesOf(situation: Situation | undefined): HoldKind[] {
  if (situation === undefined) return [];
  const { subject: run, holds, machines = [] } = situation;
  const isLocal = machines.some(({ subject, localPause }) => subject === run && localPause);
  const kinds = holds.flatMap(({ subject, kind }): HoldKind[] => {
    if (kind === 'abandoned' || (subject !== run && !isAbove(subject, run))) return [];
    if (subject.startsWith('replica/')) return ['member-pause'];
    return [kind === 'stopped' ? 'stop' : 'pause'];
  });
  return isLocal ? ['local-pause', ...kinds] : kinds;
}

function delaysOf(kind: Kind, { summary, freezes = [] }: HeldRun, nowMs: number): HoldKind[] {
  const standing = standingAt(freezes, nowMs);
  const isFrozen = standing.some((one) => kind !== 'fleet' || coversEverything(one));
  const isClosed = summary.waiting?.kind === 'window';
  return [
    ...(isFrozen ? (['freeze'] as const) : []),
    ...(isClosed ? (['closed-window'] as const) : []),
  ];
}
