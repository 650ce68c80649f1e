/** What to migrate, where to, and how carefully. */
import { countText } from '../../core/text/amount-text.ts';
import { rules, type Rule } from '../field-rules.ts';
import { CheckField, ChoiceField, SelectField, TextField } from '../parts/field.tsx';
import { FoundList } from '../parts/found-list.tsx';
import { Panel } from '../parts/panel.tsx';
import { mayUse } from '../session.ts';
import {
  approvalOf,
  candidatesOf,
  isInInventory,
  isOfMany,
  labelsOf,
  selectedOf,
  targetOf,
  type Approval,
  type Cluster,
  type Draft,
} from './draft.ts';
import type { RefusedFields } from './refused-fields.ts';

interface Form {
  readonly draft: Draft;
  readonly clusters: readonly Cluster[];
  readonly refused: RefusedFields;
  readonly fill: (part: Partial<Draft>) => void;
}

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

type TextKey = { [Key in keyof Draft]: string extends Draft[Key] ? Key : never }[keyof Draft];

/** The same for a required text, with what its rule or the server finds wrong. */
function judged(form: Form, key: TextKey, rule?: Rule) {
  const [value, refused] = [form.draft[key] ?? '', form.refused[key]];
  const problem = rule?.(value) ?? refused;
  return { ...bound(form, key), value, required: true, problem, isRefused: refused !== undefined };
}

/** The choices of a select. A value that is not among them is shown as a problem. */
function among(value: string, options: readonly (readonly [string, string])[], problem: string) {
  if (options.some(([one]) => one === value)) return { options };
  return { options: [[value, 'Choose one'] as const, ...options], problem, isRefused: true };
}

export function StartForm({ plan, ...form }: Form & { readonly plan: () => void }) {
  const submit = (event: Event) => {
    event.preventDefault();
    plan();
  };
  const isEmpty = !isInInventory(form.draft, form.clusters);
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
  const { draft } = form;
  return (
    <Panel title="What to migrate">
      <ChoiceField
        label="What to migrate"
        {...bound(form, 'kind')}
        options={subjects.filter(([kind]) => !isOfMany(kind) || mayUse('operate'))}
      />
      {isOfMany(draft.kind) ? <ManyClusters {...form} /> : <OneCluster {...form} />}
    </Panel>
  );
}

function OneCluster(form: Form) {
  const { draft, clusters, fill } = form;
  const membersOf = (name: string) => clusters.find((one) => one.cluster === name)?.members ?? [];
  const members = membersOf(draft.cluster).map(
    ({ member, host }) => [member, `${member} on ${host}`] as const,
  );
  return (
    <div class="fields">
      <SelectField
        label="Cluster"
        value={draft.cluster}
        set={(cluster) => fill({ cluster, member: membersOf(cluster)[0]?.member ?? '' })}
        {...among(
          draft.cluster,
          plain(clusters.map(({ cluster }) => cluster)),
          `the inventory has no cluster "${draft.cluster}" that you may migrate`,
        )}
      />
      {draft.kind === 'replica' && members.length > 0 && (
        <SelectField
          label="Member"
          {...bound(form, 'member')}
          {...among(
            draft.member,
            members,
            `cluster ${draft.cluster} has no member "${draft.member}"`,
          )}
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
  return (
    <>
      <div class="fields">
        <TextField label="Fleet name" {...judged(form, 'fleet', rules.name)} />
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
          <TextField label="Schedule name" {...judged(form, 'schedule', rules.name)} />
          <TextField
            label="Cron expression"
            hint="Minute, hour, day, month, weekday"
            {...judged(form, 'cron', rules.cron)}
          />
          <TimeZone {...form} />
        </div>
      )}
      {draft.kind === 'schedule' && (
        <CheckField
          label="Follow the inventory"
          hint="Each run selects again from the stored inventory. Otherwise it migrates today’s clusters, even if their labels change."
          {...bound(form, 'followInventory')}
        />
      )}
    </>
  );
}

function TimeZone(form: Form) {
  const suggestions = Intl.supportedValuesOf('timeZone');
  return (
    <TextField label="Time zone" {...judged(form, 'timeZone', rules.zone)} {...{ suggestions }} />
  );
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
            {...judged(form, 'threshold', rules.threshold)}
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
              {...judged(form, 'target')}
              value={target}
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
  const text = (label: string, key: TextKey, rule: Rule, hint?: string) => (
    <TextField label={label} hint={hint} {...judged(form, key, rule)} />
  );
  return (
    <Panel title="Policy">
      <div class="fields">
        <SelectField<Approval>
          label="Approval"
          {...bound(form, 'approval')}
          value={approvalOf(form.draft)}
          options={[
            ...(isMany ? [['per-wave', 'For each wave after the first'] as const] : []),
            ['per-cluster', isMany ? 'For each cluster' : 'Before the first cutover'],
            ['none', 'None'],
          ]}
        />
        {text('Soak', 'soak', rules.seconds, 'Such as 0s, 30m, 1h30m or 7d')}
        <SelectField<Draft['finalize']>
          label="Finalize"
          {...bound(form, 'finalize')}
          options={[
            ['manual', 'By an operator'],
            ['per-cluster', 'Automatically after the soak'],
          ]}
        />
        {text('Throttle', 'throttle', rules.limit, 'Such as 50MiB/s, or none')}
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
            {text('Waves', 'waves', rules.shares, 'Clusters started by the end of each')}
            {text('Failure budget', 'failureBudget', rules.share)}
            {text('Clusters at once', 'atOnce', rules.count)}
            {text('Clusters per machine', 'perMachine', rules.count)}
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
          <TextField label="From" type="time" {...judged(form, 'windowFrom')} />
          <TextField label="Until" type="time" {...judged(form, 'windowTo')} />
          {kind !== 'schedule' && <TimeZone {...form} />}
        </div>
      )}
    </Panel>
  );
}
