/** The buttons of a migration, rollout or schedule, and the dialog that each of them opens. */
import { useState } from 'preact/hooks';

import { roles } from '../../core/roles.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, Refusal } from '../api.ts';
import { now } from '../clock.ts';
import { doubtOf, sources } from '../freshness.ts';
import { announce } from '../parts/toast.tsx';
import { grantsText, identity, mayUse } from '../session.ts';
import { capitalized } from '../wording.ts';
import {
  actionOf,
  isDangerous,
  routeOf,
  type Action,
  type ActionContext,
  type Subject,
} from './definitions.ts';
import { ActionDialog } from './dialog.tsx';
import { QueuedNotice } from './queued-notice.tsx';
import { shownResume } from './resume.ts';
import { holdActions } from './run-context.ts';

interface Offered {
  readonly name: string;
  readonly action: Action;
  /** The run that the request is sent to. */
  readonly subject: Subject;
}

function offeredIn(context: ActionContext): Offered[] {
  const { subject, allowed, parts, hasMoreParts = false, situation } = context;
  const offered = allowed.flatMap((name) => {
    const action = actionOf(subject, name);
    const hasNoChoice = action?.asks === 'part' && parts?.[name]?.length === 0 && !hasMoreParts;
    if (action === undefined || hasNoChoice) return [];
    const resume = name === 'resume' && situation && shownResume(subject, action, situation);
    return { name, action, subject, ...resume };
  });
  return offered.toSorted((a, b) => rank(a.action) - rank(b.action));
}

export function Actions(context: ActionContext & { readonly onDone?: () => void }) {
  // A dialog keeps what it has shown, so that the user confirms nothing that arrives later.
  const [open, setOpen] = useState<(Offered & { readonly context: ActionContext }) | null>(null);
  const [kept, setKept] = useState<Refusal | string | null>(null);
  const { subject, allowed, next, onDone } = context;
  const offered = offeredIn(context);
  const resumed = offered.find(({ name }) => name === 'resume')?.subject ?? subject;
  const permitted = usePermitted(subject, allowed.length > 0);
  const forResume = usePermitted(resumed, resumed !== subject);
  const missing = offered.filter((one) => {
    const { name, action } = one;
    const own = one.subject === subject ? permitted : forResume;
    // The server permits a resume by its usual role, which an abandon raises.
    return !mayUse(action.role) && !(own?.includes(routeOf(name)) && mayUse(action.role, 'any'));
  });
  const isOld = [...sources.value.values()].some(
    (one) => one.isStream && doubtOf(one, now.value) !== null,
  );
  if (offered.length === 0 && kept === null && open === null) return null;
  return (
    <div class="actions">
      <div class="buttons">
        {offered.map((one) => {
          const { name, action } = one;
          return (
            <button
              key={name}
              type="button"
              class={isDangerous(action) ? 'danger' : action.isMain && next !== null ? 'main' : ''}
              disabled={missing.includes(one) || (isOld && !holdActions.includes(name))}
              onClick={() => {
                if (typeof kept === 'string') setKept(null);
                setOpen({ ...one, context });
              }}
            >
              {action.label}
            </button>
          );
        })}
      </div>
      {missing.length > 0 && permitted !== null && forResume !== null && (
        <small>{missingText(missing.map(({ action }) => action))}</small>
      )}
      {kept instanceof Refusal && (
        <QueuedNotice refusal={kept} context={context} settled={() => setKept(null)} />
      )}
      {typeof kept === 'string' && (
        <p class="callout tone-held" role="alert">
          {capitalized(kept)}
        </p>
      )}
      {open !== null && (
        <ActionDialog
          {...open.context}
          name={open.name}
          action={open.action}
          isOutdated={!isOld && !allowed.includes(open.name)}
          present={context}
          close={() => setOpen(null)}
          kept={setKept}
          done={(answer) => {
            announce(`${open.action.label}: ${answer}`);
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
function usePermitted(subject: Subject, isNeeded: boolean): readonly string[] | null {
  const isLimited = identity.value?.grants !== undefined;
  const asks = isLimited && ['replica', 'cluster'].includes(subject.kind) && isNeeded;
  const params = { query: { subject: subject.name } };
  const { data } = useAnswer(
    async () => (asks ? (await answered(calls.GET('/v1/identity', { params }))).permitted : null),
    {
      name: 'your permissions',
      about: `${grantsText()} ${subject.name} ${asks}`,
      everyMs: permittedEveryMs,
      isAside: true,
    },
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
