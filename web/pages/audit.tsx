/** Who changed what, and whether the log is complete. */
import { useState } from 'preact/hooks';

import { useAnswer } from '../answer.ts';
import { answered, calls, Refusal, type Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { Mark } from '../parts/mark.tsx';
import { Refused } from '../parts/refused.tsx';

type Verification = Schemas['AuditVerification'];
/** Of a reason, before somebody asks for the rest. */
const mostCharacters = 160;

type AuditPage = Schemas['AuditPage'];

export function Audit() {
  const [subject, setSubject] = useState('');
  const [older, setOlder] = useState<AuditPage | null>(null);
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
  const lines = [...(data?.items ?? []), ...(older?.items ?? [])];
  return (
    <>
      <h1>Audit log</h1>
      <Verify />
      <label class="search">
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
      {data !== null && lines.length === 0 && <p class="calm">There are no lines.</p>}
      <ol class="journal">
        {lines.map(({ seq, at, by, action, subject: of, reason, outcome }) => (
          <li key={seq}>
            <small>{timeText(at)}</small>
            <span>
              <strong>{action}</strong> {of} {outcome !== null && <em>{outcome}</em>}
              {reason !== '' && <Reason text={reason} />}
            </span>
            <small>{by}</small>
          </li>
        ))}
      </ol>
      {next !== null && (
        <button type="button" onClick={() => void more()}>
          Older lines
        </button>
      )}
    </>
  );
}

/** A start has its whole policy there. */
function Reason({ text }: { readonly text: string }) {
  if (text.length <= mostCharacters) return <small>{text}</small>;
  return (
    <details>
      <summary>
        <small>{text.slice(0, mostCharacters)} …</small>
      </summary>
      <small>{text}</small>
    </details>
  );
}

function Verify() {
  const [state, setState] = useState<Verification | Refusal | 'reading' | null>(null);
  const verify = async (): Promise<void> => {
    setState('reading');
    setState(
      await answered(calls.GET('/v1/audit/verification')).catch((error: unknown) =>
        error instanceof Refusal ? error : new Refusal(null),
      ),
    );
  };
  return (
    <section class="verify">
      <button type="button" disabled={state === 'reading'} onClick={() => void verify()}>
        {state === 'reading' ? 'Reading the whole log …' : 'Verify the whole log'}
      </button>{' '}
      <small>
        Equivalent command: <code>quorumshift audit verify</code>
      </small>
      <div aria-live="polite">
        {state instanceof Refusal && <Refused refusal={state} />}
        {state !== null && state !== 'reading' && !(state instanceof Refusal) && (
          <>
            <Mark
              shape={state.whole ? 'done' : 'failed'}
              text={
                state.whole
                  ? `The chain of ${state.lines} lines is intact.`
                  : `The log is not complete: ${state.problem ?? ''}`
              }
            />
            <p class="soft">
              Store this head elsewhere, to prove later that the log was not rewritten:{' '}
              <code>
                {state.lines}:{state.hash}
              </code>
            </p>
          </>
        )}
      </div>
    </section>
  );
}
