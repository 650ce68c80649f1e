/** Who changed what, and whether the log is complete. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

import { countText } from '../../core/text/amount-text.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import { useAnswer, useTask } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';
import { TextField } from '../parts/field.tsx';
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
const mostCharacters = 200;

const everyMs = 5_000;

type Filter = Readonly<Record<'by' | 'action' | 'subject' | 'since' | 'until', string>>;

function pageOf(filter: Filter, cursor: string | null): Promise<AuditPage> {
  const given = Object.entries(filter).flatMap(([name, text]) => {
    const isTime = name === 'since' || name === 'until';
    return text.trim() === '' ? [] : [[name, isTime ? new Date(text).toISOString() : text.trim()]];
  });
  const query = { ...(Object.fromEntries(given) as object), ...(cursor !== null && { cursor }) };
  return answered(calls.GET('/v1/audit', { params: { query } }));
}

function filterIn(query: string): Filter {
  const given = new URLSearchParams(query);
  const time = (name: string): string =>
    Number.isNaN(Date.parse(given.get(name) ?? '')) ? '' : (given.get(name) ?? '');
  const [by, action, subject] = [given.get('by'), given.get('action'), given.get('subject')];
  const texts = { by: by ?? '', action: action ?? '', subject: subject ?? '' };
  return { ...texts, since: time('since'), until: time('until') };
}

function showFiltered(filter: Filter): void {
  const query = new URLSearchParams(Object.entries(filter).filter(([, text]) => text !== ''));
  location.hash = `#/audit${String(query) === '' ? '' : `?${query}`}`;
}

export function Audit({ query }: { readonly query: string }) {
  const filter = filterIn(query);
  const verifying = useTask<Verification>();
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
      <Filters query={query} />
      <Lines key={query} filter={filter} />
    </>
  );
}

/** A run's own lines, and the kinds of requests, such as `fleet` for `fleet.stop`. */
const ofRuns = ['start', 'approve', 'pause', 'stop', 'resume', 'rollback', 'complete', 'abandon'];
const kinds = ['fleet', 'cluster', 'migration', 'freeze', 'schedule', 'inventory', 'token'];
const actions = [...ofRuns, 'trigger', 'skip', ...kinds];

function Filters({ query }: { readonly query: string }): VNode {
  const [typed, setTyped] = useState(filterIn(query));
  useLayoutEffect(() => setTyped(filterIn(query)), [query]);
  const bound = (key: keyof Filter) => ({
    value: typed[key],
    set: (text: string) => setTyped((before) => ({ ...before, [key]: text })),
  });
  const submit = (event: Event): void => {
    event.preventDefault();
    showFiltered(typed);
  };
  return (
    <form class="panel" role="search" onSubmit={submit}>
      <div class="fields filters">
        <TextField label="Person" {...bound('by')} />
        <TextField label="Action" suggestions={actions} {...bound('action')} />
        <TextField label="Subject" hint="Such as kv, kv/n1 or prod" {...bound('subject')} />
        <TextField label="From" type="datetime-local" {...bound('since')} />
        <TextField label="Until" type="datetime-local" {...bound('until')} />
      </div>
      <button type="submit">Filter</button>
    </form>
  );
}

function Lines({ filter }: { readonly filter: Filter }): VNode {
  const known = useRef<AuditPage>({ items: [], next: null });
  /** Lines are only added, so the newest page continues the shown ones, if it reaches them. */
  const ask = async (): Promise<AuditPage> => {
    const page = await pageOf(filter, null);
    const { items, next } = known.current;
    const end = items.findIndex(({ seq }) => seq === page.items.at(-1)?.seq);
    known.current = end < 0 ? page : { items: [...page.items, ...items.slice(end + 1)], next };
    return known.current;
  };
  const { data, refusal } = useAnswer(ask, { name: 'the audit log', everyMs });
  const paging = useTask();
  const more = async (): Promise<void> => {
    const { next } = known.current;
    const page = await pageOf(filter, next);
    if (known.current.next !== next) return;
    known.current = { ...page, items: [...known.current.items, ...page.items] };
  };
  if (refusal !== null) return <Refused refusal={refusal} />;
  if (data === null) return <Loading />;
  const { items, next } = known.current;
  if (items.length === 0) return <p class="calm">There are no lines.</p>;
  return (
    <div class="panel">
      <ol class="log">{joined(items).map(item)}</ol>
      {paging.refusal !== null && <Refused refusal={paging.refusal} />}
      {next !== null && (
        <button type="button" disabled={paging.isRunning} onClick={() => paging.run(more)}>
          Older lines
        </button>
      )}
    </div>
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
