import type { RunView } from '../../core/view/run-view.ts';
import type { Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { linkTo } from '../route.ts';
import { headlineShown, waitShown } from '../state-text.ts';
import { Mark } from './mark.tsx';

/** What a page of a migration or rollout begins with. */
export function RunHead({
  name,
  part,
  summary,
  report,
}: {
  readonly name: string;
  /** What it belongs to. */
  readonly part?: { readonly kind: 'fleet' | 'cluster'; readonly name: string } | null;
  readonly summary: RunView;
  readonly report: Pick<Schemas['Migration'], 'startedAt' | 'closedAt' | 'failure'>;
}) {
  const { startedAt, closedAt, failure } = report;
  const { headline, waiting } = summary;
  // The wait below the head has the same mark.
  const isWaiting = waiting !== null && waitShown(waiting.kind).text === headline.text;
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
        {!isWaiting && <Mark {...headlineShown(headline)} />}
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

/** Why there is no status. */
export function Silent({ summary: { unanswered, outcome } }: { readonly summary: RunView }) {
  return (
    <p class={outcome === null ? 'refused' : 'soft'}>
      {outcome === null ? 'Its status is' : 'Its details are'} not available, because {unanswered}.
    </p>
  );
}
