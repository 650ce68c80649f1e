import type { ComponentChildren } from 'preact';

import type { RunView } from '../../core/view/run-view.ts';
import type { Schemas } from '../api.ts';
import { linkTo } from '../route.ts';
import { Families } from './goal.tsx';
import { Badge } from './mark.tsx';
import { Time } from './time.tsx';
import { Waiting } from './waiting.tsx';

/** What a page of a migration or rollout begins with. */
export function RunHead({
  name,
  id,
  cluster,
  summary,
  report,
  children,
}: {
  readonly name: string;
  readonly id: string | null;
  /** The cluster whose rollout it belongs to. */
  readonly cluster?: string | undefined;
  readonly summary: RunView;
  readonly report: Pick<Schemas['Migration'], 'startedAt' | 'closedAt' | 'failure'> & {
    readonly status: unknown;
  };
  /** Its actions. */
  readonly children?: ComponentChildren;
}) {
  const { startedAt, closedAt, failure } = report;
  const { headline, unanswered, outcome } = summary;
  return (
    <>
      <nav class="way" aria-label="Breadcrumb">
        <a href="#/">Overview</a>
        {cluster !== undefined && <a href={linkTo('cluster', cluster)}>Cluster {cluster}</a>}
      </nav>
      <div class="page-head">
        <div>
          <div class="title">
            <h1>{name}</h1>
            <Badge {...headline} />
          </div>
          <p class="meta">
            <Families {...summary} />
            {id !== null && <span>{id}</span>}
            <span>
              started <Time at={startedAt} />
            </span>
            {closedAt !== null && (
              <span>
                ended <Time at={closedAt} />
              </span>
            )}
          </p>
        </div>
        {children}
      </div>
      {failure !== null && (
        <p class="callout tone-failed" role="alert">
          {failure}
        </p>
      )}
      {summary.notes?.map((note) => (
        <p key={note} class="callout tone-held">
          {note}
        </p>
      ))}
      {report.status === null && <Waiting waiting={summary.waiting} />}
      {unanswered !== null && (
        <p class={`callout tone-${outcome === null ? 'failed' : 'waits'}`}>
          {missingText(summary, report.status)}, because {unanswered}.
        </p>
      )}
    </>
  );
}

function missingText({ outcome }: RunView, status: unknown): string {
  if (outcome !== null) return 'Its details are not available';
  return status === null ? 'Its status is not available' : 'This status is old';
}
