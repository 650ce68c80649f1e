/** The controls of forms, each with its label. */
import { useId } from 'preact/hooks';

interface FieldOptions<Value> {
  readonly label: string;
  readonly value: Value;
  readonly set: (value: Value) => void;
  readonly hint?: string | undefined;
}

export function TextField({
  label,
  value,
  set,
  hint,
  required = false,
  pattern,
  type = 'text',
  suggestions = [],
}: FieldOptions<string> & {
  readonly required?: boolean;
  readonly pattern?: RegExp;
  readonly type?: 'text' | 'search' | 'time';
  readonly suggestions?: readonly string[];
}) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        id={id}
        type={type}
        value={value}
        required={required}
        maxLength={500}
        autocomplete="off"
        spellcheck={false}
        pattern={pattern?.source}
        {...(suggestions.length > 0 && { list: `${id}-list` })}
        aria-describedby={hint && `${id}-hint`}
        onInput={({ currentTarget }) => set(currentTarget.value)}
      />
      {suggestions.length > 0 && (
        <datalist id={`${id}-list`}>
          {suggestions.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function SelectField<Value extends string>({
  label,
  value,
  set,
  hint,
  options,
}: FieldOptions<Value> & { readonly options: readonly (readonly [Value, text: string])[] }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        value={value}
        aria-describedby={hint && `${id}-hint`}
        onChange={({ currentTarget }) => set(currentTarget.value as Value)}
      >
        {options.map(([one, text]) => (
          <option key={one} value={one}>
            {text}
          </option>
        ))}
      </select>
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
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
