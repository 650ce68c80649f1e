/** The plan of a draft with its checks, and the button that starts it. */
import { useEffect, useMemo } from 'preact/hooks';

import { freezesNear, frozenRunText, zonedFreezeText } from '../../core/migration/freezes.ts';
import { bytesText, countText } from '../../core/text/amount-text.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { familiesText, plannedGoal, targetText } from '../../core/view/rollout-policy.ts';
import { deletedAtFinalize, soakSetting } from '../../core/view/run-view.ts';
import { Concerned } from '../actions/concerned.tsx';
import { useChange, useTask } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';
import { freezes } from '../freezes/freezes.ts';
import { Facts, Lines } from '../parts/facts.tsx';
import { TextField } from '../parts/field.tsx';
import { Findings } from '../parts/findings.tsx';
import { Goal, type GoalShown } from '../parts/goal.tsx';
import { Mark } from '../parts/mark.tsx';
import { Panel } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { announce } from '../parts/toast.tsx';
import { linkTo } from '../route.ts';
import { grantsText, mayUse } from '../session.ts';
import { isOfMany, migrationOf, requestOf, rolloutPolicyOf, selectedOf } from './draft.ts';
import type { Cluster, Draft } from './draft.ts';
import { check, outlookOf, planOf, verdictOf, withPresentFreezes } from './plan.ts';
import type { CheckedCluster, Outlook, Plan } from './plan.ts';
import { refusedFields, type RefusedFields } from './refused-fields.ts';

interface Reviewed {
  readonly draft: Draft;
  readonly stored: Schemas['StoredInventory'];
  readonly fill: (part: Partial<Draft>) => void;
  /** Returns to the form, which shows these problems. */
  readonly back: (refused?: RefusedFields) => void;
}

export function Review(reviewed: Reviewed) {
  const { draft, stored } = reviewed;
  const { clusters } = stored.inventory;
  const planning = useTask<Plan>();
  const { data: planned, refusal } = planning;
  const present = freezes.value;
  const plan = useMemo(
    () => planned && withPresentFreezes(planned, { freezes: present, clusters }),
    [planned, present],
  );
  const again = () => planning.run(() => planOf(draft, clusters));
  useEffect(again, []);
  useEffect(() => {
    const fields = refusal && refusedFields(refusal, draft);
    if (fields !== null) reviewed.back(fields);
  }, [refusal]);
  useEffect(() => {
    if (plan?.times?.differences)
      reviewed.back({ schedule: 'a schedule of this name exists already' });
  }, [plan]);
  const all = plan?.waves.flatMap((wave) => wave.clusters) ?? [];
  const unchecked = all.slice(plan?.checked.length);
  const checkNext = (known: Plan, name: string) =>
    planning.run(async () => ({ ...known, checked: [...known.checked, await check(draft, name)] }));
  const [next] = unchecked;
  const outlook = plan && outlookOf(plan, draft, Date.now());
  const startsMs = plan?.times?.next.map((iso) => Date.parse(iso));
  const near = freezesNear(plan ?? {}, { nowMs: Date.now(), ...(startsMs && { startsMs }) });
  const isReady = outlook?.mayStart === true;
  return (
    <div class="columns">
      <div>
        <div role="status">{refusal === null && <Verdict {...(outlook ?? checking)} />}</div>
        {refusal !== null && <Refused refusal={refusal} />}
        {near.map((one) => (
          <p key={one.id} class="callout tone-held">
            {zonedFreezeText(one, draft.kind === 'schedule' ? draft.timeZone : ownTimeZone)}
          </p>
        ))}
        {plan !== null && plan.waves.length > 0 && <Waves plan={plan} draft={draft} />}
        {plan?.checked.map((one) => (
          <Checks key={one.cluster} checked={one} draft={draft} />
        ))}
        {plan !== null && next !== undefined && (
          <p class="soft">
            {countText(unchecked.length, 'more cluster is', 'more clusters are')} checked when the
            rollout gets there.{' '}
            <button type="button" class="link" onClick={() => checkNext(plan, next)}>
              Check {next} now
            </button>
          </p>
        )}
      </div>
      <Confirm {...reviewed} isReady={isReady} again={planning.isRunning ? null : again} />
    </div>
  );
}

const checking = {
  tone: 'moving',
  text: 'Running the checks. Each member reads its whole log …',
} as const;

function Verdict({ tone, text }: Pick<Outlook, 'tone' | 'text'>) {
  return (
    <p class={`callout tone-${tone}`}>
      <Mark tone={tone} text={text} />
    </p>
  );
}

function Waves({ plan, draft }: { readonly plan: Plan; readonly draft: Draft }) {
  const { waves, left, times } = plan;
  const runs =
    times?.next.map(
      (iso) => `${zonedText(iso, draft.timeZone)}${frozenRunText(plan.freezes, iso)}`,
    ) ?? [];
  return (
    <Panel title={times === null ? 'Waves' : 'Waves and times'}>
      {waves.map(({ name, clusters }) => (
        <Concerned key={name} title={name} names={clusters} />
      ))}
      {left.length > 0 && <Concerned title="In no wave, and not migrated" names={left} />}
      {times !== null && (
        <Facts
          facts={{
            'First runs': runs.length === 0 ? 'none within two months' : <Lines texts={runs} />,
            Remarks: times.notes.length === 0 ? null : <Lines texts={times.notes} />,
          }}
        />
      )}
    </Panel>
  );
}

const verdicts = {
  ready: { tone: 'done', text: 'Ready' },
  refused: { tone: 'failed', text: 'Refused' },
  skipped: { tone: 'waits', text: 'Skipped, because it is on the target already' },
} as const;

const modeTexts = { live: 'keeps running', stopped: 'will be stopped', binary: 'will be stopped' };

function Checks({ checked, draft }: { readonly checked: CheckedCluster; readonly draft: Draft }) {
  const { cluster, members, refusals, warnings } = checked;
  return (
    <Panel title={`Checks of ${cluster}`} note={members.length > 1 ? 'in migration order' : null}>
      {refusals.map((text) => (
        <p key={text}>
          <Mark tone="failed" text={text} />
        </p>
      ))}
      {warnings.map((text) => (
        <p key={text}>
          <Mark tone="asks" text={text} />
        </p>
      ))}
      <ol class="members">
        {members.map((one) => {
          const { member, host, size, problem, findings } = one;
          const verdict = verdictOf(one, draft);
          return (
            <li key={member}>
              <div>
                <strong>{member}</strong>
                <p class="meta">
                  <span>{host}</span>
                  {size?.space && (
                    <>
                      <span>{bytesText(size.space.usedBytes)} used</span>
                      <span>{bytesText(size.space.reclaimableBytes)} reclaimable</span>
                    </>
                  )}
                  {size !== null && verdict === 'ready' && (
                    <>
                      {!size.space && <span>{bytesText(size.bytes)}</span>}
                      <span>{modeTexts[size.mode]}</span>
                    </>
                  )}
                </p>
              </div>
              <div>
                <Mark
                  {...verdicts[verdict]}
                  {...(one.skipped && { text: `Skipped: ${one.skipped}` })}
                />
                {problem !== null && <p>{problem}</p>}
                {verdict !== 'skipped' && <Findings findings={findings} />}
              </div>
            </li>
          );
        })}
      </ol>
    </Panel>
  );
}

function Confirm({
  draft,
  stored,
  fill,
  back,
  isReady,
  again,
}: Reviewed & { readonly isReady: boolean; readonly again: (() => void) | null }) {
  const { clusters } = stored.inventory;
  const { path, body, role } = requestOf(draft, clusters);
  const own = isOfMany(draft.kind) ? undefined : selectedOf(draft, clusters)[0]?.labels;
  const mayStart = mayUse(role, own);
  const { title, label, link } = textsOf(draft);
  const { reason } = draft;
  const send = useChange();
  const starting = useTask<'outdated' | 'started'>();
  const start = async () => {
    // The server would start from its current inventory, which the user has not seen.
    const params = { query: { limit: 1 } };
    const { items } = await answered(calls.GET('/v1/inventory/revisions', { params }));
    if (items[0]?.digest !== stored.digest) return 'outdated';
    await send({ path, body: { ...body, ...(reason.trim() !== '' && { reason }) } });
    announce(`${label}: accepted`);
    // The user may have left for another view meanwhile.
    if (location.hash.startsWith('#/start')) location.hash = link;
    return 'started';
  };
  return (
    <Panel title={title}>
      <Goal summary={goalOf(draft, clusters)} />
      <TextField label="Reason (optional)" value={reason} set={(text) => fill({ reason: text })} />
      {!mayStart && (
        <p class="soft">
          With this policy, the start needs the role {role}. Your role is {grantsText()}.
        </p>
      )}
      {starting.refusal !== null && <Refused refusal={starting.refusal} />}
      {starting.data === 'outdated' && (
        <p class="callout tone-failed" role="alert">
          The inventory has changed since this plan. Reload the page, and plan again.
        </p>
      )}
      <div class="buttons">
        <button
          type="button"
          class="main"
          disabled={!isReady || !mayStart || starting.isRunning}
          onClick={() => starting.run(start)}
        >
          {starting.isRunning ? 'Sending …' : label}
        </button>
        <button type="button" onClick={() => back()}>
          Edit
        </button>
        {!isReady && again !== null && (
          <button type="button" onClick={again}>
            Check again
          </button>
        )}
      </div>
      <details>
        <summary>Equivalent request</summary>
        <pre tabIndex={0}>{`POST ${path}\n${JSON.stringify(body, null, 2)}`}</pre>
      </details>
    </Panel>
  );
}

function textsOf({ kind, cluster, member, fleet, schedule }: Draft) {
  if (kind === 'schedule') {
    return { title: `Schedule ${schedule}`, label: 'Create the schedule', link: '#/schedules' };
  }
  const [noun, name] = {
    replica: ['Replica', `${cluster}/${member}`] as const,
    cluster: ['Cluster', cluster] as const,
    fleet: ['Fleet', fleet.trim()] as const,
  }[kind];
  const label = kind === 'replica' ? 'Start the migration' : 'Start the rollout';
  return { title: `${noun} ${name}`, label, link: linkTo(kind, name) };
}

/** As the page of the run will show it. */
function goalOf(draft: Draft, clusters: readonly Cluster[]): GoalShown {
  const policy = rolloutPolicyOf(draft);
  const { bytesPerSecond, deleteSource } = policy.replica;
  if (draft.kind !== 'replica') {
    const members = selectedOf(draft, clusters).flatMap((one) => one.members);
    const from = familiesText(members.map(({ source }) => source));
    return { from, ...plannedGoal(policy) };
  }
  const { source, target, policy: own } = migrationOf(draft, clusters);
  return {
    from: instanceText(source),
    to: typeof target === 'string' ? target : targetText(policy),
    policy: [
      ...(draft.change === 'compact' ? [{ name: 'compact', value: 'in place' }] : []),
      { name: 'approval', value: own.approval },
      soakSetting(own.soakSeconds),
      { name: 'finalize', value: own.finalize },
      ...(deleteSource ? [{ name: 'source', value: deletedAtFinalize }] : []),
    ],
    bytesPerSecond,
  };
}
