/** Who changed what, and whether the log is complete. */
import { useState } from 'preact/hooks';

import { countText } from '../../core/text/amount-text.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import { useAnswer, useTask } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';
import { rateText } from '../parts/goal.tsx';
import { Mark } from '../parts/mark.tsx';
import { Loading } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { Time } from '../parts/time.tsx';
import { personOf } from '../wording.ts';

type Verification = Schemas['AuditVerification'];
type AuditPage = Schemas['AuditPage'];
type Line = AuditPage['items'][number];

/** Of a reason, before somebody asks for the rest. */
const mostCharacters = 100;

export function Audit() {
  const [subject, setSubject] = useState('');
  const [older, setOlder] = useState<AuditPage | null>(null);
  const verifying = useTask<Verification>();
  const pageOf = (cursor: string | null) => {
    const filter = subject === '' ? {} : { subject };
    const query = { ...filter, ...(cursor !== null && { cursor }) };
    return answered(calls.GET('/v1/audit', { params: { query } }));
  };
  const { data, refusal } = useAnswer(() => pageOf(null), subject);
  const next = (older ?? data)?.next ?? null;
  const more = async (): Promise<void> => {
    const page = await pageOf(next).catch(() => null);
    if (page !== null) setOlder({ ...page, items: [...(older?.items ?? []), ...page.items] });
  };
  const lines = joined([...(data?.items ?? []), ...(older?.items ?? [])]);
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Audit log</h1>
          <p class="meta">Times are in {ownTimeZone}</p>
        </div>
        <button
          type="button"
          disabled={verifying.isRunning}
          onClick={() => verifying.run(() => answered(calls.GET('/v1/audit/verification')))}
        >
          {verifying.isRunning ? 'Reading the whole log …' : 'Verify the whole log'}
        </button>
      </div>
      <div aria-live="polite">
        {verifying.refusal !== null && <Refused refusal={verifying.refusal} />}
        {verifying.data !== null && <Verified {...verifying.data} />}
      </div>
      <label class="search field">
        Filter by subject, such as cluster/kv
        <input
          type="search"
          value={subject}
          onChange={({ currentTarget }) => {
            setOlder(null);
            setSubject(currentTarget.value.trim());
          }}
        />
      </label>
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <Loading />}
      {data !== null && lines.length === 0 && <p class="calm">There are no lines.</p>}
      {lines.length > 0 && (
        <div class="panel">
          <ol class="log">{lines.map(item)}</ol>
          {next !== null && (
            <button type="button" onClick={() => void more()}>
              Older lines
            </button>
          )}
        </div>
      )}
    </>
  );
}

/** A request has a line before it runs, and one with its outcome. The second says all of it. */
function joined(lines: readonly Line[]): Line[] {
  const ended = lines.filter(({ outcome }) => outcome !== null);
  const requests = new Set(ended.map(({ id }) => id.slice(0, id.lastIndexOf('/'))));
  return lines.filter(({ id, outcome }) => outcome !== null || !requests.has(id));
}

function item({ seq, at, by, action, subject, reason, outcome }: Line) {
  const isRate = action === 'throttle' && /^\d+$/.test(reason);
  return (
    <li key={seq}>
      <small>
        <Time at={at} seconds />
      </small>
      <div>
        <span class="what">
          <strong>{action}</strong> <span>{subject}</span>{' '}
          {outcome !== null && (
            <Mark tone={outcome === 'done' ? 'done' : 'failed'} text={outcome} />
          )}
        </span>
        {reason !== '' && <Reason text={isRate ? rateText(Number(reason)) : reason} />}
      </div>
      <small title={by}>{personOf(by)}</small>
    </li>
  );
}

/** A start has its whole policy there. */
function Reason({ text }: { readonly text: string }) {
  if (text.length <= mostCharacters) return <small>{text}</small>;
  const [first = ''] = text.slice(0, mostCharacters).split(markers.policy, 1);
  return (
    <details>
      <summary>{first} …</summary>
      <code>{text}</code>
    </details>
  );
}

function Verified({ whole, lines, problem, hash }: Verification) {
  const tone = whole ? 'done' : 'failed';
  const text = whole
    ? `The chain of ${countText(lines, 'line')} is intact.`
    : `The log is not complete: ${problem ?? ''}`;
  return (
    <div class={`callout tone-${tone}`}>
      <Mark tone={tone} text={text} />
      <p class="soft">
        Store this head elsewhere, to prove later that the log was not rewritten:{' '}
        <code>
          {lines}:{hash}
        </code>
      </p>
    </div>
  );
}
