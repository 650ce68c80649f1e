/** The buttons of a migration, rollout or schedule, and the dialog that each of them opens. */
import { useEffect, useState } from 'preact/hooks';

import { roles } from '../../core/roles.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Refusal } from '../api.ts';
import { followAgain } from '../live.ts';
import { Refused } from '../parts/refused.tsx';
import { announce } from '../parts/toast.tsx';
import { grantsText, identity, mayUse } from '../session.ts';
import { actionOf, isDangerous, routeOf, type Action, type ActionContext } from './definitions.ts';
import { ActionDialog } from './dialog.tsx';

export function Actions(context: ActionContext & { readonly onDone?: () => void }) {
  const [open, setOpen] = useState<string | null>(null);
  const [kept, setKept] = useState<Refusal | null>(null);
  const { subject, allowed, parts, hasMoreParts = false, next, onDone } = context;
  const known = allowed.flatMap((name) => {
    const action = actionOf(subject, name);
    const hasNoChoice = action?.asks === 'part' && parts?.[name]?.length === 0 && !hasMoreParts;
    return action === undefined || hasNoChoice ? [] : [{ name, action }];
  });
  known.sort((a, b) => rank(a.action) - rank(b.action));
  const permitted = usePermitted(context);
  const missing = known.filter(
    ({ name, action }) => !mayUse(action.role) && !permitted?.includes(routeOf(name)),
  );
  const chosen = known.find(({ name }) => name === open);
  // A dialog that the run has outdated must not come back when its action is possible again.
  useEffect(() => {
    if (chosen === undefined) setOpen(null);
  }, [chosen?.name]);
  // A run that can be resumed has taken the hold, or shows it among its facts.
  const canResume = allowed.includes('resume');
  useEffect(() => setKept(null), [canResume]);
  if (known.length === 0 && kept === null) return null;
  return (
    <div class="actions">
      <div class="buttons">
        {known.map(({ name, action }) => (
          <button
            key={name}
            type="button"
            class={isDangerous(action) ? 'danger' : action.isMain && next !== null ? 'main' : ''}
            disabled={missing.some((one) => one.name === name)}
            onClick={() => setOpen(name)}
          >
            {action.label}
          </button>
        ))}
      </div>
      {missing.length > 0 && permitted !== null && (
        <small>{missingText(missing.map(({ action }) => action))}</small>
      )}
      {kept !== null && <Refused refusal={kept} />}
      {chosen !== undefined && (
        <ActionDialog
          {...context}
          key={chosen.name}
          name={chosen.name}
          action={chosen.action}
          close={() => setOpen(null)}
          kept={setKept}
          done={(answer) => {
            announce(`${chosen.action.label}: ${answer}`);
            if (chosen.name === 'resume') followAgain();
            onDone?.();
          }}
        />
      )}
    </div>
  );
}

/** Labels, fleets and agents can change while the page is open. */
const permittedEveryMs = 60_000;

/** The requests that the user's limited grants add here; null until the server has answered. */
function usePermitted({ subject, allowed }: ActionContext): readonly string[] | null {
  const isLimited = identity.value?.grants !== undefined;
  const asks = isLimited && ['replica', 'cluster'].includes(subject.kind) && allowed.length > 0;
  const params = { query: { subject: subject.name } };
  const { data } = useAnswer(
    async () => (asks ? (await answered(calls.GET('/v1/identity', { params }))).permitted : null),
    `${grantsText()} ${subject.name} ${asks}`,
    asks ? permittedEveryMs : undefined,
  );
  return asks ? (data ?? null) : [];
}

/** The likely action comes first, and the dangerous ones last. */
function rank(action: Action): number {
  return action.isMain === true ? 0 : isDangerous(action) ? 2 : 1;
}

/** `Your role is operate, which does not allow Roll back (role approve).` */
function missingText(actions: readonly Action[]): string {
  if (identity.value?.grants !== undefined) {
    const labels = actions.map(({ label }) => label).join(', ');
    return `Your role is ${grantsText()}, which does not allow ${labels} here.`;
  }
  const needs = roles.flatMap((role) => {
    const labels = actions.filter((action) => action.role === role).map(({ label }) => label);
    return labels.length === 0 ? [] : [`${labels.join(', ')} (role ${role})`];
  });
  return `Your role is ${grantsText()}, which does not allow ${needs.join('; ')}.`;
}
