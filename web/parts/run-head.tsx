import type { Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { linkTo } from '../route.ts';
import { stateShown } from '../state-text.ts';
import { Mark } from './mark.tsx';

/** What a page of a migration or rollout begins with. */
export function RunHead({
  name,
  part,
  state,
  isWaiting,
  report,
}: {
  readonly name: string;
  /** What it belongs to. */
  readonly part?: { readonly kind: 'fleet' | 'cluster'; readonly name: string } | null;
  readonly state: string | null;
  /** What follows says more than its state. */
  readonly isWaiting: boolean;
  readonly report: Pick<Schemas['Migration'], 'startedAt' | 'closedAt' | 'failure'>;
}) {
  const { startedAt, closedAt, failure } = report;
  return (
    <>
      <nav class="way" aria-label="Breadcrumb">
        <a href="#/">Overview</a>
        {part != null && (
          <>
            {' / '}
            <a href={linkTo(part.kind, part.name)}>
              {part.kind} {part.name}
            </a>
          </>
        )}
      </nav>
      <h1>{name}</h1>
      <p class="state">
        {!isWaiting && <Mark {...stateShown(state)} />}
        <small>
          began {timeText(startedAt)}
          {closedAt !== null && `, ended ${timeText(closedAt)}`}
        </small>
      </p>
      {failure !== null && (
        <p class="refused" role="alert">
          {failure}
        </p>
      )}
    </>
  );
}

/** Its workflow does not answer: nothing is known but that it is there. */
export function Silent({ run }: { readonly run: string }) {
  return (
    <p class="refused">
      {run === 'running'
        ? 'Its workflow does not answer. Is "quorumshift control" running?'
        : 'Its workflow has ended, and its last status is not available.'}
    </p>
  );
}
