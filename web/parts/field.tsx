/** The controls of forms, each with its label. */
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useId, useLayoutEffect, useState } from 'preact/hooks';

import { capitalized } from '../wording.ts';

interface FieldOptions<Value> {
  readonly label: string;
  readonly value: Value;
  readonly set: (value: Value) => void;
  readonly hint?: string | undefined;
}

interface Judged {
  /** What is wrong with the value. It keeps the form from being sent. */
  readonly problem?: string | null | undefined;
  /** Shows the problem at once, and not only after the field was left or the form was sent. */
  readonly isRefused?: boolean;
}

interface ControlOptions {
  readonly id: string;
  readonly 'aria-describedby': string;
  readonly 'aria-invalid': boolean;
  readonly onBlur: () => void;
  readonly onInvalid: (event: Event) => void;
}

/** A control with its label, its hint and its problem. */
function Field({
  label,
  hint,
  problem = null,
  isRefused = false,
  isEmpty,
  children,
}: Pick<FieldOptions<never>, 'label' | 'hint'> &
  Judged & {
    readonly isEmpty: boolean;
    readonly children: (control: ControlOptions) => ComponentChildren;
  }): VNode {
  const id = useId();
  const [isJudged, setJudged] = useState(false);
  const shown = isJudged || isRefused ? problem : null;
  const control = (): HTMLInputElement | null => document.querySelector(`[id="${id}"]`);
  useLayoutEffect(() => control()?.setCustomValidity(problem ?? ''), [problem]);
  useEffect(() => void (isRefused && control()?.focus()), [isRefused]);
  const onInvalid = (event: Event): void => {
    // The browser's own bubble would go away, and names only the first problem.
    event.preventDefault();
    setJudged(true);
    control()?.form?.querySelector<HTMLElement>('input:invalid, select:invalid')?.focus();
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children({
        id,
        'aria-describedby': `${id}-notes`,
        'aria-invalid': shown !== null,
        onBlur: () => setJudged(isJudged || !isEmpty),
        onInvalid,
      })}
      <div id={`${id}-notes`}>
        {shown !== null && <small class="problem">{capitalized(shown)}</small>}
        {shown === null && hint !== undefined && <small>{hint}</small>}
      </div>
    </div>
  );
}

export function TextField({
  value,
  set,
  required = false,
  type = 'text',
  suggestions = [],
  ...field
}: FieldOptions<string> &
  Judged & {
    readonly required?: boolean;
    readonly type?: 'text' | 'search' | 'time' | 'datetime-local';
    readonly suggestions?: readonly string[];
  }) {
  const isEmpty = value.trim() === '';
  const problem = isEmpty && required ? 'this is required' : field.problem;
  return (
    <Field {...field} problem={problem} isEmpty={isEmpty}>
      {(control) => (
        <>
          <input
            {...control}
            type={type}
            value={value}
            required={required}
            maxLength={500}
            autocomplete="off"
            spellcheck={false}
            {...(suggestions.length > 0 && { list: `${control.id}-list` })}
            onInput={({ currentTarget }) => set(currentTarget.value)}
          />
          {suggestions.length > 0 && (
            <datalist id={`${control.id}-list`}>
              {suggestions.map((one) => (
                <option key={one} value={one} />
              ))}
            </datalist>
          )}
        </>
      )}
    </Field>
  );
}

export function SelectField<Value extends string>({
  value,
  set,
  options,
  ...field
}: FieldOptions<Value> &
  Judged & { readonly options: readonly (readonly [Value, text: string])[] }) {
  return (
    <Field {...field} isEmpty={value === ''}>
      {(control) => (
        <select
          {...control}
          value={value}
          onChange={({ currentTarget }) => set(currentTarget.value as Value)}
        >
          {options.map(([one, text]) => (
            <option key={one} value={one}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

export function CheckField({ label, value, set, hint }: FieldOptions<boolean>) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={value}
        onChange={({ currentTarget }) => set(currentTarget.checked)}
      />
      <span>
        {label} {hint !== undefined && <small>{hint}</small>}
      </span>
    </label>
  );
}

/** A few options side by side, each with a line that explains it. */
export function ChoiceField<Value extends string>({
  label,
  value,
  set,
  options,
}: FieldOptions<Value> & {
  readonly options: readonly (readonly [Value, text: string, hint: string])[];
}) {
  const name = useId();
  return (
    <fieldset class="choices">
      <legend class="hidden">{label}</legend>
      {options.map(([one, text, hint]) => (
        <label key={one}>
          <input type="radio" name={name} checked={one === value} onChange={() => set(one)} />
          <span>
            <strong>{text}</strong> <small>{hint}</small>
          </span>
        </label>
      ))}
    </fieldset>
  );
}
