/** The newest reports, also those of runs that Temporal has forgotten and of deleted schedules. */
import type { VNode } from 'preact';

import { endedHeadline, totalsText } from '../../core/view/report-view.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';
import { Mark } from '../parts/mark.tsx';
import { Loading } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { Time } from '../parts/time.tsx';
import { VirtualList } from '../parts/virtual-list.tsx';
import { reportLink, type RunKind } from '../route.ts';

type Summary = Schemas['ReportList']['items'][number];

export function Reports(): VNode {
  const ask = () => answered(calls.GET('/v1/reports', { params: { query: { limit: 500 } } }));
  const { data, refusal } = useAnswer(ask, { name: 'the reports', everyMs: 30_000 });
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Reports</h1>
          <p class="meta">Times are in {ownTimeZone}</p>
        </div>
      </div>
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <Loading />}
      {data?.items.length === 0 && <p class="calm">No run has ended yet.</p>}
      {data !== null && data.items.length > 0 && (
        <VirtualList items={data.items} label="Reports" keyOf={(one) => `${one.subject}/${one.id}`}>
          {row}
        </VirtualList>
      )}
    </>
  );
}

function row(report: Summary): VNode {
  const { subject, id, schedule, totals, endedMs } = report;
  const [kind, ...names] = subject.split('/');
  const name = names.join('/');
  return (
    <a class="row" href={reportLink(kind as RunKind, name, id)}>
      <span class="name">
        {name}
        <small>{schedule === undefined ? kind : `schedule ${schedule}`}</small>
      </span>
      <Mark {...endedHeadline(report)} />
      <small>
        {id}: {totalsText(totals)}
      </small>
      <small class="more">
        ended <Time at={endedMs} />
      </small>
    </a>
  );
}
