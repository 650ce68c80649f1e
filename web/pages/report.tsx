/** The report of a run that has ended: who ran it, and what became of each member. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';

import { headlineOf } from '../../core/view/headlines.ts';
import {
  endedHeadline,
  figureNames,
  figureTexts,
  sizesText,
  starterText,
  totalsText,
} from '../../core/view/report-view.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';
import { Facts } from '../parts/facts.tsx';
import { Gates } from '../parts/gates.tsx';
import { Badge, Mark } from '../parts/mark.tsx';
import { Loading, Panel } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { Time } from '../parts/time.tsx';
import { reportLink, type RunKind } from '../route.ts';
import { capitalized, personOf } from '../wording.ts';
import { decisionText } from '../../core/decisions/decision.ts';
import { subjectText } from '../../core/situation/commands.ts';

type FinalReport = Schemas['FinalReport'];

interface Named {
  readonly kind: RunKind;
  readonly name: string;
  readonly id: string | null;
}

/** A fleet may have 10,000 members. */
const rowsAtOnce = 200;
const proofLetters = 12;

function reportOf({ kind, name, id }: Named): Promise<FinalReport> {
  const [cluster = '', member = ''] = name.split('/');
  const params = {
    path: { fleet: name, cluster, member },
    query: id === null ? {} : { [kind === 'replica' ? 'migrationId' : 'rolloutId']: id },
  };
  if (kind === 'fleet') return answered(calls.GET('/v1/fleets/{fleet}/report', { params }));
  if (kind === 'cluster') return answered(calls.GET('/v1/clusters/{cluster}/report', { params }));
  return answered(calls.GET('/v1/migrations/{cluster}/{member}/report', { params }));
}

export function Report(named: Named): VNode {
  const { data, refusal } = useAnswer(() => reportOf(named), { name: 'this report' });
  return (
    <>
      <div class="page-head">
        <div class="title">
          <h1>
            Report of {named.kind} {named.name}
          </h1>
          {data !== null && <Badge {...endedHeadline(data)} />}
        </div>
      </div>
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <Loading />}
      {data !== null && <Summary {...data} />}
      {data !== null && <Gates {...data} />}
      {data !== null && data.members.length > 0 && <Members {...data} />}
    </>
  );
}

function Summary(report: FinalReport): VNode {
  const { id, parent, schedule, reason, startedMs, startedBy, approvedBy, endedMs, totals } =
    report;
  const fleet = parent?.split('/')[1] ?? null;
  return (
    <Panel title="Summary" note={`times are in ${ownTimeZone}`}>
      <Facts
        facts={{
          Run: id,
          Reason: reason,
          Started: startedMs === null ? null : <Time at={startedMs} />,
          'Started by': startedBy && starterText({ startedBy: personOf(startedBy), schedule }),
          'Started because': report.startReason ?? null,
          'Part of': fleet && <a href={reportLink('fleet', fleet, id)}>fleet {fleet}</a>,
          'Approved by': approvedBy.map(personOf).join(', ') || null,
          Decided:
            report.decided
              ?.map((one) =>
                decisionText(one, one.subject === report.subject ? 'it' : subjectText(one.subject)),
              )
              .join('; ') ?? null,
          Ended: <Time at={endedMs} />,
          Total: totalsText(totals),
          Size: sizesText(totals),
        }}
      />
    </Panel>
  );
}

function Members({ members }: FinalReport): VNode {
  const [shown, setShown] = useState(rowsAtOnce);
  return (
    <Panel title="Members">
      <div class="figures" tabIndex={0} role="region" aria-label="Members of the run">
        <table>
          <thead>
            <tr>
              {['member', 'machine', 'outcome', ...figureNames, 'proof', 'reason'].map((name) => (
                <th key={name} scope="col">
                  {capitalized(name)}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {members.slice(0, shown).map((one) => (
              <tr key={`${one.cluster}/${one.member}`}>
                <th scope="row">
                  {one.cluster}/{one.member}
                </th>
                <td>{one.host}</td>
                <td>
                  <Mark {...headlineOf(one.outcome)} />
                </td>
                {figureTexts(one).map((text, at) => (
                  <td key={figureNames[at]}>{text}</td>
                ))}
                <td title={one.proof ?? undefined}>{one.proof?.slice(0, proofLetters) ?? '-'}</td>
                <td>{one.reason}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {members.length > shown && (
        <button type="button" class="link" onClick={() => setShown(Infinity)}>
          Show all {members.length} members
        </button>
      )}
    </Panel>
  );
}
