/** The form that creates a freeze. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';

import { freezeText } from '../../core/migration/freezes.ts';
import { createdFreezeTexts } from '../../core/view/freeze-view.ts';
import { useChange, useTask } from '../answer.ts';
import type { Schemas } from '../api.ts';
import { SelectField, TextField } from '../parts/field.tsx';
import { Panel } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { mayUse } from '../session.ts';
import { readFreezes } from './freezes.ts';

type Scope = 'all' | 'cluster' | 'labels';

const scopes: readonly (readonly [Scope, string])[] = [
  ['all', 'Everything'],
  ['cluster', 'One cluster'],
  ['labels', 'The clusters with given labels'],
];

const labelsPattern = /[^=,]+=[^,]*(,[^=,]+=[^,]*)*/;

function labelsOf(text: string): Record<string, string> {
  const pairs = text.split(',').map((pair): [string, string] => {
    const [name = '', ...value] = pair.split('=');
    return [name.trim(), value.join('=').trim()];
  });
  return Object.fromEntries(pairs);
}

export function FreezeForm(): VNode {
  const offered = scopes.filter(([one]) => one !== 'all' || mayUse('operate'));
  const [scope, setScope] = useState<Scope>(offered[0]?.[0] ?? 'cluster');
  const [named, setNamed] = useState('');
  const [reason, setReason] = useState('');
  const [from, setFrom] = useState('');
  const [until, setUntil] = useState('');
  const [timeZone, setTimeZone] = useState(Intl.DateTimeFormat().resolvedOptions().timeZone);
  const send = useChange();
  const sending = useTask<Schemas['CreatedFreeze']>();
  const { data: created } = sending;
  const submit = (event: Event): void => {
    event.preventDefault();
    if (sending.isRunning) return;
    const body = {
      reason: reason.trim(),
      ...(scope === 'cluster' && { cluster: named.trim() }),
      ...(scope === 'labels' && { labels: labelsOf(named) }),
      ...(from.trim() !== '' && { from }),
      ...(until.trim() !== '' && { until }),
      timeZone: timeZone.trim(),
    };
    sending.run(async () => {
      const { result } = await send({ path: '/v1/freezes', body });
      setReason('');
      await readFreezes().catch(() => {});
      return result as Schemas['CreatedFreeze'];
    });
  };
  return (
    <Panel title="New freeze">
      <form onSubmit={submit}>
        <SelectField<Scope> label="Covers" value={scope} set={setScope} options={offered} />
        {scope === 'cluster' && <TextField label="Cluster" required value={named} set={setNamed} />}
        {scope === 'labels' && (
          <TextField
            label="Labels"
            hint="Such as env=prod,team=a. A cluster must have all of them."
            required
            pattern={labelsPattern}
            value={named}
            set={setNamed}
          />
        )}
        <TextField
          key={created?.freeze.id}
          label="Reason"
          required
          value={reason}
          set={setReason}
        />
        <TextField
          label="From (optional)"
          hint="Such as 2027-11-25, or 2027-11-25 18:00. By default it begins now."
          value={from}
          set={setFrom}
        />
        <TextField
          label="Until (optional)"
          hint="A date includes that day. By default it lasts until somebody lifts it."
          value={until}
          set={setUntil}
        />
        <TextField label="Time zone" required value={timeZone} set={setTimeZone} />
        {sending.refusal !== null && <Refused refusal={sending.refusal} />}
        <div role="status">
          {created !== null && (
            <div class={`callout tone-${created.warnings.length === 0 ? 'done' : 'failed'}`}>
              {[
                freezeText(created.freeze),
                ...createdFreezeTexts(created),
                ...created.warnings,
              ].map((text) => (
                <p key={text}>{text}</p>
              ))}
            </div>
          )}
        </div>
        <div class="buttons">
          <button type="submit" class="main" disabled={sending.isRunning}>
            {sending.isRunning ? 'Sending …' : 'Freeze'}
          </button>
        </div>
      </form>
    </Panel>
  );
}
