import type { ComponentChildren, VNode } from 'preact';

import type { RunView } from '../../core/view/run-view.ts';
import type { Refusal, Schemas } from '../api.ts';
import { linkTo, reportLink, type RunKind } from '../route.ts';
import { capitalized } from '../wording.ts';
import { Families } from './goal.tsx';
import { Badge } from './mark.tsx';
import { Loading } from './panel.tsx';
import { Refused } from './refused.tsx';
import { Time } from './time.tsx';
import { Waiting } from './waiting.tsx';

interface Report extends Pick<Schemas['Migration'], 'startedAt' | 'closedAt' | 'failure'> {
  readonly summary: RunView;
  readonly status: { readonly accounts?: readonly { readonly parent?: string | null }[] } | null;
}

/**
 * What a page of a migration or rollout begins with. Its actions are there before the first state
 * too, because an emergency stop must not wait for that.
 */
export function RunHead({
  of,
  name,
  id = null,
  report,
  refusal,
  children,
}: {
  readonly of: RunKind;
  readonly name: string;
  readonly id: string | null | undefined;
  /** Null before the first state. */
  readonly report: Report | null;
  /** Why there is no state. */
  readonly refusal: Refusal | null;
  /** Its actions. */
  readonly children?: ComponentChildren;
}) {
  const [kind, parent] = report?.status?.accounts?.[0]?.parent?.split('/') ?? [];
  // A member's migration is part of its rollout's report.
  const hasReport = report?.summary.outcome != null && !(of === 'replica' && parent !== undefined);
  return (
    <>
      <nav class="way" aria-label="Breadcrumb">
        <a href="#/">Overview</a>
        {(kind === 'fleet' || kind === 'cluster') && parent !== undefined && (
          <a href={linkTo(kind, parent)}>
            {capitalized(kind)} {parent}
          </a>
        )}
      </nav>
      <div class="page-head">
        <div>
          <div class="title">
            <h1>{`${capitalized(of)} ${name}`}</h1>
            {report !== null && <Badge {...report.summary.headline} />}
          </div>
          {report !== null && <Meta id={id} {...report} />}
        </div>
        {children}
      </div>
      {hasReport && (
        <p>
          <a href={reportLink(of, name, id)}>Show the report of this run</a>
        </p>
      )}
      {report !== null && <Notes {...report} />}
      {report === null && (refusal === null ? <Loading /> : <Refused refusal={refusal} />)}
    </>
  );
}

function Meta({
  id,
  summary,
  startedAt,
  closedAt,
}: Report & { readonly id: string | null }): VNode {
  return (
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
  );
}

function Notes({ summary, status, failure }: Report): VNode {
  const { unanswered, outcome, notes, waiting } = summary;
  return (
    <>
      {failure !== null && (
        <p class="callout tone-failed" role="alert">
          {failure}
        </p>
      )}
      {notes?.map((note) => (
        <p key={note} class="callout tone-held">
          {note}
        </p>
      ))}
      {status === null && <Waiting waiting={waiting} />}
      {status === null && unanswered !== null && (
        <p class={`callout tone-${outcome === null ? 'failed' : 'waits'}`}>
          {outcome === null ? 'Its status is' : 'Its details are'} not available, because{' '}
          {unanswered}.
        </p>
      )}
    </>
  );
}
