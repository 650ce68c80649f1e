/** What to migrate, where to, and how carefully. */
import { countText } from '../../core/text/amount-text.ts';
import { sizePattern, timePattern } from '../../core/text/written-amounts.ts';
import { CheckField, ChoiceField, SelectField, TextField } from '../parts/field.tsx';
import { FoundList } from '../parts/found-list.tsx';
import { Panel } from '../parts/panel.tsx';
import { mayUse } from '../session.ts';
import {
  candidatesOf,
  firstApproval,
  isOfMany,
  labelsOf,
  selectedOf,
  targetOf,
  type Cluster,
  type Draft,
} from './draft.ts';

interface Form {
  readonly draft: Draft;
  readonly clusters: readonly Cluster[];
  readonly fill: (part: Partial<Draft>) => void;
}

/** The browser checks these before the form is submitted. */
const patterns = {
  name: /(\w|\.|-){1,64}/,
  count: /[1-9]\d*/,
  share: /\d+(\.\d+)?%|\d+/,
  shares: /(\d+(\.\d+)?%|\d+)(, *(\d+(\.\d+)?%|\d+))*/,
  threshold: new RegExp(`none|\\d{1,2}%|${sizePattern.source}`),
  rate: new RegExp(`none|${sizePattern.source}`),
};

const families = ['rocksdb', 'sqlite', 'local', 'wal', 'boltdb'];

const subjects = [
  ['replica', 'Replica', 'One member'],
  ['cluster', 'Cluster', 'Member by member'],
  ['fleet', 'Fleet', 'Clusters in waves'],
  ['schedule', 'Schedule', 'A fleet at set times'],
] as const;

const plain = (values: readonly string[]) => values.map((one) => [one, one] as const);

/** The value and the setter of a control. */
function bound<Key extends keyof Draft>({ draft, fill }: Form, key: Key) {
  return { value: draft[key], set: (value: Draft[Key]) => fill({ [key]: value }) };
}

export function StartForm({ plan, ...form }: Form & { readonly plan: () => void }) {
  const submit = (event: Event) => {
    event.preventDefault();
    plan();
  };
  const isEmpty = selectedOf(form.draft, form.clusters).length === 0;
  return (
    <form class="start" onSubmit={submit}>
      <Subject {...form} />
      <Target {...form} />
      <Policy {...form} />
      <button type="submit" class="main" disabled={isEmpty}>
        Run the checks
      </button>
    </form>
  );
}

function Subject(form: Form) {
  const { draft, fill } = form;
  return (
    <Panel title="What to migrate">
      <ChoiceField
        label="What to migrate"
        value={draft.kind}
        set={(kind) => fill({ kind, approval: firstApproval(kind) })}
        options={subjects.filter(([kind]) => !isOfMany(kind) || mayUse('operate'))}
      />
      {isOfMany(draft.kind) ? <ManyClusters {...form} /> : <OneCluster {...form} />}
    </Panel>
  );
}

function OneCluster(form: Form) {
  const { draft, clusters, fill } = form;
  const membersOf = (name: string) => clusters.find((one) => one.cluster === name)?.members ?? [];
  return (
    <div class="fields">
      <SelectField
        label="Cluster"
        value={draft.cluster}
        set={(cluster) => fill({ cluster, member: membersOf(cluster)[0]?.member ?? '' })}
        options={plain(clusters.map(({ cluster }) => cluster))}
      />
      {draft.kind === 'replica' && (
        <SelectField
          label="Member"
          {...bound(form, 'member')}
          options={membersOf(draft.cluster).map(({ member, host }) => [
            member,
            `${member} on ${host}`,
          ])}
        />
      )}
    </div>
  );
}

function ManyClusters(form: Form) {
  const { draft, clusters, fill } = form;
  const { excluded } = draft;
  const labels = [...new Set(clusters.flatMap(labelsOf))].toSorted();
  const candidates = candidatesOf(draft, clusters).map(({ cluster }) => cluster);
  const choose = (name: string, isChosen: boolean) =>
    fill({ excluded: isChosen ? excluded.filter((one) => one !== name) : [...excluded, name] });
  const named = { required: true, pattern: patterns.name };
  return (
    <>
      <div class="fields">
        <TextField label="Fleet name" {...named} {...bound(form, 'fleet')} />
        <SelectField<string>
          label="Clusters with the label"
          {...bound(form, 'label')}
          options={[['', 'Any label'], ...plain(labels)]}
        />
      </div>
      <fieldset>
        <legend>{countText(selectedOf(draft, clusters).length, 'cluster')}, in this order</legend>
        <FoundList items={candidates} label="Search by name" textOf={(name) => name} atOnce={48}>
          {(shown) => (
            <div class="checks">
              {shown.map((name) => (
                <CheckField
                  key={name}
                  label={name}
                  value={!excluded.includes(name)}
                  set={(isChosen) => choose(name, isChosen)}
                />
              ))}
            </div>
          )}
        </FoundList>
      </fieldset>
      {draft.kind === 'schedule' && (
        <div class="fields">
          <TextField label="Schedule name" {...named} {...bound(form, 'schedule')} />
          <TextField
            label="Cron expression"
            hint="Minute, hour, day, month, weekday"
            required
            {...bound(form, 'cron')}
          />
          <TimeZone {...form} />
        </div>
      )}
    </>
  );
}

function TimeZone(form: Form) {
  const suggestions = Intl.supportedValuesOf('timeZone');
  return <TextField label="Time zone" required {...bound(form, 'timeZone')} {...{ suggestions }} />;
}

function Target(form: Form) {
  const { draft, fill } = form;
  const target = targetOf(draft);
  return (
    <Panel title="Target">
      <ChoiceField
        label="Kind of change"
        {...bound(form, 'change')}
        options={[
          ['move', 'New directory', 'Live, if on a storage host'],
          ['in-place', 'In place', 'Same path; the node stops'],
          ['compact', 'Compact', 'Same family; the node stops'],
          ['binary', 'Program only', 'Runs the replace hook'],
        ]}
      />
      {draft.change === 'compact' && draft.kind !== 'replica' && (
        <div class="fields target">
          <TextField
            label="Least reclaimable space"
            hint="Members below it are not stopped: 500MiB, 30% or none."
            required
            pattern={patterns.threshold}
            {...bound(form, 'threshold')}
          />
        </div>
      )}
      {target !== null && (
        <div class="fields target">
          <SelectField
            label="Backend family"
            value={draft.family}
            set={(family) =>
              fill({ family, target: draft.target?.replace(/^[^:]*/, family) ?? null })
            }
            options={plain(families)}
          />
          {draft.change === 'move' && (
            <TextField
              label="Target URI"
              hint="{path} is the source’s directory. You can also use {cluster}, {member} and {host}."
              required
              value={target}
              set={(text) => fill({ target: text })}
            />
          )}
        </div>
      )}
    </Panel>
  );
}

function Policy(form: Form) {
  const { kind, hasWindow } = form.draft;
  const isMany = isOfMany(kind);
  const text = (label: string, key: TextKey, rule: { pattern: RegExp; hint?: string }) => (
    <TextField label={label} required {...rule} {...bound(form, key)} />
  );
  return (
    <Panel title="Policy">
      <div class="fields">
        <SelectField<Draft['approval']>
          label="Approval"
          {...bound(form, 'approval')}
          options={[
            ...(isMany ? [['per-wave', 'For each wave after the first'] as const] : []),
            ['per-cluster', isMany ? 'For each cluster' : 'Before the first cutover'],
            ['none', 'None'],
          ]}
        />
        {text('Soak', 'soak', { pattern: timePattern, hint: 'Such as 0s, 30m, 12h or 7d' })}
        <SelectField<Draft['finalize']>
          label="Finalize"
          {...bound(form, 'finalize')}
          options={[
            ['manual', 'By an operator'],
            ['per-cluster', 'Automatically after the soak'],
          ]}
        />
        {text('Throttle', 'throttle', {
          pattern: patterns.rate,
          hint: 'Per second: 50MiB, or none',
        })}
        {kind !== 'replica' && (
          <SelectField<Draft['onFailure']>
            label="If a member fails"
            {...bound(form, 'onFailure')}
            options={[
              ['hold', 'Wait for an operator'],
              ['rollback-replica', 'Roll back the member'],
              ['rollback-cluster', 'Roll back the cluster'],
            ]}
          />
        )}
        {isMany && (
          <>
            {text('Waves', 'waves', {
              pattern: patterns.shares,
              hint: 'Clusters started by the end of each',
            })}
            {text('Failure budget', 'failureBudget', { pattern: patterns.share })}
            {text('Clusters at once', 'atOnce', { pattern: patterns.count })}
            {text('Clusters per machine', 'perMachine', { pattern: patterns.count })}
          </>
        )}
      </div>
      <CheckField
        label="Delete the source at finalize"
        hint="instead of moving it aside"
        {...bound(form, 'deleteSource')}
      />
      {kind !== 'replica' && (
        <CheckField label="Only in a daily maintenance window" {...bound(form, 'hasWindow')} />
      )}
      {kind !== 'replica' && hasWindow && (
        <div class="fields">
          <TextField label="From" type="time" required {...bound(form, 'windowFrom')} />
          <TextField label="Until" type="time" required {...bound(form, 'windowTo')} />
          {kind !== 'schedule' && <TimeZone {...form} />}
        </div>
      )}
    </Panel>
  );
}

type TextKey = 'soak' | 'throttle' | 'waves' | 'failureBudget' | 'atOnce' | 'perMachine';
