/** The buttons of a migration, rollout or schedule, and the dialog that each of them opens. */
import { useEffect, useState } from 'preact/hooks';

import { roles } from '../../core/roles.ts';
import { announce } from '../parts/toast.tsx';
import { identity, mayUse } from '../session.ts';
import { actionOf, isDangerous, type Action, type ActionContext } from './definitions.ts';
import { ActionDialog } from './dialog.tsx';

export function Actions(context: ActionContext & { readonly onDone?: () => void }) {
  const [open, setOpen] = useState<string | null>(null);
  const { subject, allowed, parts, hasMoreParts = false, next, onDone } = context;
  const known = allowed.flatMap((name) => {
    const action = actionOf(subject, name);
    const hasNoChoice = action?.asks === 'part' && parts?.[name]?.length === 0 && !hasMoreParts;
    return action === undefined || hasNoChoice ? [] : [{ name, action }];
  });
  known.sort((a, b) => rank(a.action) - rank(b.action));
  const missing = known.filter(({ action }) => !mayUse(action.role));
  const chosen = known.find(({ name }) => name === open);
  // A dialog that the run has outdated must not come back when its action is possible again.
  useEffect(() => {
    if (chosen === undefined) setOpen(null);
  }, [chosen?.name]);
  if (known.length === 0) return null;
  return (
    <div class="actions">
      <div class="buttons">
        {known.map(({ name, action }) => (
          <button
            key={name}
            type="button"
            class={isDangerous(action) ? 'danger' : action.isMain && next !== null ? 'main' : ''}
            disabled={!mayUse(action.role)}
            onClick={() => setOpen(name)}
          >
            {action.label}
          </button>
        ))}
      </div>
      {missing.length > 0 && <small>{missingText(missing.map(({ action }) => action))}</small>}
      {chosen !== undefined && (
        <ActionDialog
          {...context}
          key={chosen.name}
          name={chosen.name}
          action={chosen.action}
          close={() => setOpen(null)}
          done={() => {
            announce(`${chosen.action.label}: accepted`);
            onDone?.();
          }}
        />
      )}
    </div>
  );
}

/** The likely action comes first, and the dangerous ones last. */
function rank(action: Action): number {
  return action.isMain === true ? 0 : isDangerous(action) ? 2 : 1;
}

/** `Your role is operate, which does not allow Roll back (role approve).` */
function missingText(actions: readonly Action[]): string {
  const needs = roles.flatMap((role) => {
    const labels = actions.filter((action) => action.role === role).map(({ label }) => label);
    return labels.length === 0 ? [] : [`${labels.join(', ')} (role ${role})`];
  });
  return `Your role is ${identity.value?.role ?? 'view'}, which does not allow ${needs.join('; ')}.`;
}
