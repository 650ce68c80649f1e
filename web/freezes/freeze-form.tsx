/** The form that creates a freeze. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';

import { periodOf } from '../../core/migration/freeze-period.ts';
import { hasCode } from '../../core/errors.ts';
import { zonedFreezeText } from '../../core/migration/freezes.ts';
import { labelsOf } from '../../core/roles.ts';
import { createdFreezeTexts } from '../../core/view/freeze-view.ts';
import { useChange, useTask } from '../answer.ts';
import type { Schemas } from '../api.ts';
import { labelTexts, rules } from '../field-rules.ts';
import { SelectField, TextField } from '../parts/field.tsx';
import { Panel } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { mayUse } from '../session.ts';
import { freezes, freezeZone } from './freezes.ts';

type Scope = 'all' | 'cluster' | 'labels';

const scopes: readonly (readonly [Scope, string])[] = [
  ['all', 'Everything'],
  ['cluster', 'One cluster'],
  ['labels', 'The clusters with given labels'],
];

const labelsHint = 'Such as env=prod,team=a. A cluster must have all of them.';

interface Entered {
  readonly scope: Scope;
  readonly named: string;
  readonly reason: string;
  readonly from: string;
  readonly until: string;
  readonly timeZone: string;
}

type Created = Schemas['CreatedFreeze'];

/** Each freeze begins with an empty form, so that it inherits no scope or date from the last. */
export function FreezeForm(): VNode {
  const [created, setCreated] = useState<Created | null>(null);
  const stands = freezes.value?.some(({ id }) => id === created?.freeze.id) === true;
  return (
    <Panel title="New freeze">
      <div role="status">
        {created !== null && stands && <Confirmation key={created.freeze.id} {...created} />}
      </div>
      <Fields key={created?.freeze.id} done={setCreated} />
    </Panel>
  );
}

function Confirmation(created: Created): VNode {
  const { freeze, warnings } = created;
  const zone = freezeZone.value;
  const [waitMs, setWaitMs] = useState(created.waitMs);
  useEffect(() => {
    const timer = setTimeout(() => setWaitMs(0), waitMs);
    return () => clearTimeout(timer);
  }, []);
  const texts = [
    zonedFreezeText(freeze, zone),
    ...createdFreezeTexts({ ...created, waitMs }, zone),
    ...warnings,
  ];
  return (
    <div class={`callout tone-${warnings.length > 0 ? 'failed' : waitMs > 0 ? 'held' : 'done'}`}>
      {texts.map((text) => (
        <p key={text}>{text}</p>
      ))}
    </div>
  );
}

function periodIn({ from, until, timeZone }: Entered): Parameters<typeof periodOf>[0] {
  return {
    ...(from.trim() !== '' && { from }),
    ...(until.trim() !== '' && { until }),
    timeZone: timeZone.trim(),
  };
}

function periodProblem(entered: Entered): string | null {
  if (rules.zone(entered.timeZone) !== null) return null;
  try {
    periodOf(periodIn(entered), Date.now());
    return null;
  } catch (error) {
    if (!hasCode(error, 'freeze.invalid')) throw error;
    return error.details['reason'] ?? error.message;
  }
}

function bodyOf(entered: Entered): object {
  const { scope, named, reason } = entered;
  return {
    reason: reason.trim(),
    ...(scope === 'cluster' && { cluster: named.trim() }),
    ...(scope === 'labels' && { labels: labelsOf(labelTexts(named)) }),
    ...periodIn(entered),
  };
}

function Fields({ done }: { readonly done: (created: Created) => void }): VNode {
  const offered = scopes.filter(([one]) => one !== 'all' || mayUse('operate'));
  const [entered, setEntered] = useState<Entered>({
    scope: offered[0]?.[0] ?? 'cluster',
    named: '',
    reason: '',
    from: '',
    until: '',
    timeZone: freezeZone.peek(),
  });
  const [sent, setSent] = useState<Entered | null>(null);
  const { scope, named, timeZone } = entered;
  const bound = <Key extends keyof Entered>(key: Key) => ({
    value: entered[key],
    set: (value: Entered[Key]) => setEntered((before) => ({ ...before, [key]: value })),
  });
  const send = useChange();
  const sending = useTask();
  const submit = (event: Event): void => {
    event.preventDefault();
    if (sending.isRunning) return;
    setSent(entered);
    sending.run(async () => {
      const { result } = await send({ path: '/v1/freezes', body: bodyOf(entered) });
      const created = result as Created;
      const others = (freezes.value ?? []).filter(({ id }) => id !== created.freeze.id);
      [freezes.value, freezeZone.value] = [[...others, created.freeze], timeZone.trim()];
      done(created);
    });
  };
  const refusal = sent === entered ? sending.refusal : null;
  // The form has checked the rest by the server's rules.
  const { code, details } = refusal?.problem ?? {};
  const ofScope = code === 'freeze.invalid' && scope !== 'all' ? details?.['reason'] : null;
  const refused = ofScope ?? refusal?.at('/cluster', '/labels') ?? null;
  const ofFrom = periodProblem({ ...entered, until: '' });
  return (
    <form onSubmit={submit}>
      <SelectField<Scope> label="Covers" {...bound('scope')} options={offered} />
      {scope !== 'all' && (
        <TextField
          key={scope}
          label={scope === 'cluster' ? 'Cluster' : 'Labels'}
          {...(scope === 'labels' && { hint: labelsHint })}
          required
          problem={(scope === 'cluster' ? rules.name : rules.labels)(named) ?? refused}
          isRefused={refused !== null}
          {...bound('named')}
        />
      )}
      <TextField label="Reason" required {...bound('reason')} />
      <TextField
        label="From (optional)"
        hint="Such as 2027-11-25, or 2027-11-25 18:00. By default it begins now."
        problem={ofFrom}
        {...bound('from')}
      />
      <TextField
        label="Until (optional)"
        hint="A date includes that day. By default it lasts until somebody lifts it."
        problem={ofFrom === null ? periodProblem(entered) : null}
        {...bound('until')}
      />
      <TextField label="Time zone" required problem={rules.zone(timeZone)} {...bound('timeZone')} />
      {refusal !== null && refused === null && <Refused refusal={refusal} />}
      <div class="buttons">
        <button type="submit" class="main" disabled={sending.isRunning}>
          {sending.isRunning ? 'Sending …' : 'Freeze'}
        </button>
      </div>
    </form>
  );
}
