/** Says what an action does, asks for what it needs, and shows the command that does the same. */
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';

import { change, newKey, Refusal } from '../api.ts';
import {
  commandOf,
  requestOf,
  type Action,
  type ActionContext,
  type Given,
} from './definitions.ts';

const bytesPerMebibyte = 1024 * 1024;

interface DialogOptions extends ActionContext {
  readonly name: string;
  readonly action: Action;
  /** With what came of it; null: nothing was done. */
  readonly close: (outcome: string | null) => void;
}

export function ActionDialog(options: DialogOptions) {
  const { subject, name, action, parts = [], proof = null, loses, close } = options;
  const dialog = useRef<HTMLDialogElement>(null);
  const title = useId();
  // The same for every attempt: a call whose answer was lost counts once.
  const [key] = useState(newKey);
  const [given, setGiven] = useState<Given>({ reason: '', rate: null, part: '', proof });
  const [typed, setTyped] = useState('');
  const [state, setState] = useState<'asking' | 'sending' | Refusal>('asking');
  useEffect(() => dialog.current?.showModal(), []);

  const isNamed = action.loses === undefined || typed.trim() === subject.name;
  const isWhole =
    isNamed &&
    (action.reason !== 'required' || given.reason.trim() !== '') &&
    (action.asks !== 'part' || given.part !== '');
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!isWhole || state === 'sending') return;
    setState('sending');
    try {
      const { path, body } = requestOf(subject, name, given);
      await change(path, { key, body });
      close(`${action.label}: accepted. The status will update in a moment.`);
    } catch (error) {
      setState(error instanceof Refusal ? error : new Refusal(null));
    }
  };
  const fill = (part: Partial<Given>) => setGiven({ ...given, ...part });

  return (
    <dialog ref={dialog} aria-labelledby={title} onClose={() => close(null)}>
      <form onSubmit={(event) => void submit(event)}>
        <h2 id={title}>
          {action.label}: {subject.name}
        </h2>
        <p>{action.says}</p>
        {action.loses !== undefined && (
          <p class="loses">
            <strong>This cannot be undone.</strong> {loses} {action.loses}
          </p>
        )}
        <Asked asks={action.asks} given={given} parts={parts} fill={fill} />
        <Field label={action.reason === 'required' ? 'Reason' : 'Reason (optional)'}>
          <input
            maxLength={500}
            required={action.reason === 'required'}
            value={given.reason}
            onInput={({ currentTarget }) => fill({ reason: currentTarget.value })}
          />
        </Field>
        {action.loses !== undefined && (
          <Field label={`Type ${subject.name} to confirm`}>
            <input
              autocomplete="off"
              value={typed}
              onInput={({ currentTarget }) => setTyped(currentTarget.value)}
            />
          </Field>
        )}
        <p class="soft">
          Equivalent command: <code>{commandOf(subject, name, given)}</code>
        </p>
        {state instanceof Refusal && (
          <div class="refused" role="alert">
            <p>{state.message}</p>
            <p>What to do: {state.remedy}</p>
          </div>
        )}
        <div class="buttons">
          <button type="submit" class="main" disabled={!isWhole || state === 'sending'}>
            {state === 'sending' ? 'Sending …' : action.label}
          </button>
          <button type="button" onClick={() => dialog.current?.close()}>
            Close
          </button>
        </div>
      </form>
    </dialog>
  );
}

function Field({
  label,
  children,
}: {
  readonly label: string;
  readonly children: ComponentChildren;
}) {
  return (
    <label>
      {label}
      {children}
    </label>
  );
}

/** What an action needs to know besides the reason. */
function Asked({
  asks,
  given,
  parts,
  fill,
}: {
  readonly asks: Action['asks'];
  readonly given: Given;
  readonly parts: readonly string[];
  readonly fill: (part: Partial<Given>) => void;
}) {
  if (asks === undefined) return null;
  if (asks === 'rate') {
    return (
      <Field label="MiB per second; empty for no limit">
        <input
          type="number"
          min="1"
          inputMode="numeric"
          onInput={({ currentTarget }) => {
            const mebibytes = currentTarget.valueAsNumber;
            const rate = Math.round(mebibytes * bytesPerMebibyte);
            fill({ rate: Number.isFinite(rate) && rate > 0 ? rate : null });
          }}
        />
      </Field>
    );
  }
  if (parts.length === 0) {
    return (
      <Field label="Name">
        <input
          required
          value={given.part}
          onInput={({ currentTarget }) => fill({ part: currentTarget.value.trim() })}
        />
      </Field>
    );
  }
  return (
    <Field label="Which">
      <select
        value={given.part}
        onChange={({ currentTarget }) => fill({ part: currentTarget.value })}
      >
        <option value="">{asks === 'part' ? 'Choose one' : 'All'}</option>
        {parts.map((name) => (
          <option key={name} value={name}>
            {name}
          </option>
        ))}
      </select>
    </Field>
  );
}
