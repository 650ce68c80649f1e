/** What a replica's machine keeps: proofs, reports of differences, and the journal. */
import { useState } from 'preact/hooks';

import { bytesText } from '../../core/text/amount-text.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, Refusal, type Schemas } from '../api.ts';
import { Loading, Panel } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { Time } from '../parts/time.tsx';
import { shownLines } from './journal-lines.ts';

interface Named {
  readonly replica: { readonly cluster: string; readonly member: string };
  /** Changes with each step, so that what it left is shown. */
  readonly step: number;
}

export function Proofs({ replica, step }: Named) {
  const { data, refusal } = useAnswer(
    () =>
      answered(
        calls.GET('/v1/migrations/{cluster}/{member}/proofs', { params: { path: replica } }),
      ),
    { name: 'the proofs', about: String(step) },
  );
  const [shown, setShown] = useState<{ file: string; text: string } | null>(null);
  const show = async (file: string): Promise<void> => {
    const path = { ...replica, file };
    const asked = calls.GET('/v1/migrations/{cluster}/{member}/proofs/{file}', {
      params: { path },
    });
    const text = await answered(asked).then(
      (found) => JSON.stringify(found, null, 2),
      (error: unknown) => (error instanceof Refusal ? error.message : String(error)),
    );
    setShown({ file, text });
  };
  return (
    <Panel title="Proofs and reports">
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <Loading />}
      {data?.items.length === 0 && <p class="soft">There are none yet.</p>}
      <ul class="files">
        {data?.items.map(({ file, kind, bytes, createdAt }) => (
          <li key={file}>
            <button type="button" class="link" onClick={() => void show(file)}>
              {file}
            </button>
            <small>
              {kind === 'proof' ? 'proof that both sides are equal' : 'report of differences'},{' '}
              {bytesText(bytes)}
              {createdAt !== null && (
                <>
                  , <Time at={createdAt} />
                </>
              )}
            </small>
            {shown?.file === file && (
              <pre tabIndex={0} aria-label={file}>
                {shown.text}
              </pre>
            )}
          </li>
        ))}
      </ul>
    </Panel>
  );
}

type Lines = Schemas['JournalPage']['lines'];

export function Journal({ replica, step }: Named) {
  const pageOf = (before: number | null) =>
    answered(
      calls.GET('/v1/migrations/{cluster}/{member}/journal', {
        params: { path: replica, query: before === null ? {} : { before } },
      }),
    );
  const { data, refusal } = useAnswer(() => pageOf(null), {
    name: 'the journal',
    about: String(step),
  });
  const [older, setOlder] = useState<{ lines: Lines; next: number | null } | null>(null);
  const next = older === null ? (data?.next ?? null) : older.next;
  const more = async (): Promise<void> => {
    const page = await pageOf(next).catch(() => null);
    if (page === null) return;
    setOlder({ lines: [...(older?.lines ?? []), ...page.lines], next: page.next });
  };
  const oldest = older?.lines[0]?.seq ?? 0;
  const newest = (data?.lines ?? []).filter(({ seq }) => seq > oldest);
  return (
    <Panel title="Journal">
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <Loading />}
      <ol class="log">
        {shownLines([...newest, ...(older?.lines ?? [])]).map(({ seq, at, title, details, by }) => (
          <li key={seq}>
            <small>
              <Time at={at} seconds />
            </small>
            <div>
              {title} {details !== '' && <small>{details}</small>}
            </div>
            <small>{by}</small>
          </li>
        ))}
      </ol>
      {next !== null && (
        <button type="button" onClick={() => void more()}>
          Older lines
        </button>
      )}
    </Panel>
  );
}
