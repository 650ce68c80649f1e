/** What a replica's machine keeps: proofs, reports of differences, and the journal. */
import { useState } from 'preact/hooks';

import { bytesText } from '../../core/text/amount-text.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, Refusal, type Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { Refused } from '../parts/refused.tsx';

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
    `${replica.cluster}/${replica.member} ${step}`,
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
    <section>
      <h2>Proofs and reports</h2>
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <p role="status">Loading …</p>}
      {data?.items.length === 0 && <p class="soft">There are none yet.</p>}
      <ul class="plain">
        {data?.items.map(({ file, kind, bytes, createdAt }) => (
          <li key={file}>
            <button type="button" class="quiet" onClick={() => void show(file)}>
              {file}
            </button>{' '}
            <small>
              {kind === 'proof' ? 'proof that both sides are equal' : 'report of differences'},{' '}
              {bytesText(bytes)}
              {createdAt !== null && `, ${timeText(createdAt)}`}
            </small>
            {shown?.file === file && (
              <pre tabIndex={0} aria-label={file}>
                {shown.text}
              </pre>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

type Lines = Schemas['JournalPage']['lines'];

const workflowRun = /^[\da-f-]{36}\/\d+$/;

/** That a step begins is told by its end, unless that is not there yet. */
function isTelling({ event, seq }: Lines[number], place: number, lines: Lines): boolean {
  return event !== 'begin' || lines[place - 1]?.seq !== seq + 1;
}

export function Journal({ replica, step }: Named) {
  const pageOf = (before: number | null) =>
    answered(
      calls.GET('/v1/migrations/{cluster}/{member}/journal', {
        params: { path: replica, query: before === null ? {} : { before } },
      }),
    );
  const about = `${replica.cluster}/${replica.member} ${step}`;
  const { data, refusal } = useAnswer(() => pageOf(null), about);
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
    <section>
      <h2>Journal of its machine</h2>
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <p role="status">Loading …</p>}
      <ol class="journal">
        {[...newest, ...(older?.lines ?? [])].filter(isTelling).map((line) => (
          <li key={line.seq}>
            <small>{timeText(line.at)}</small>
            <span>
              {line.event} {line.step !== '' && <strong>{line.step}</strong>}{' '}
              {line.what !== '' && <small>{line.what}</small>}
            </span>
            <small>{workflowRun.test(line.by) ? 'its workflow' : line.by}</small>
          </li>
        ))}
      </ol>
      {next !== null && (
        <button type="button" onClick={() => void more()}>
          Older lines
        </button>
      )}
    </section>
  );
}
