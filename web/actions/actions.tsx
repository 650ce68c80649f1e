/** The buttons of a migration or rollout, and the dialog that each of them opens. */
import { useState } from 'preact/hooks';

import { roles, type Role } from '../../core/roles.ts';
import { identity } from '../session.ts';
import { actionOf, type Action, type ActionContext } from './definitions.ts';
import { ActionDialog } from './dialog.tsx';

export function Actions(context: ActionContext) {
  const [open, setOpen] = useState<string | null>(null);
  const [news, setNews] = useState<string | null>(null);
  const { subject, allowed } = context;
  const known = allowed.flatMap((name) => {
    const action = actionOf(subject, name);
    return action === undefined ? [] : [{ name, action }];
  });
  known.sort((a, b) => Number(b.action.isMain ?? false) - Number(a.action.isMain ?? false));
  const missing = known.filter(({ action }) => !mayUse(action.role));
  const chosen = known.find(({ name }) => name === open);
  const begin = (name: string) => {
    setNews(null);
    setOpen(name);
  };
  return (
    <div class="actions">
      <div class="buttons">
        {known.map(({ name, action }) => (
          <ActionButton key={name} action={action} open={() => begin(name)} />
        ))}
      </div>
      {missing.length > 0 && <p class="soft">{missingText(missing.map(({ action }) => action))}</p>}
      <p role="status" class="news">
        {news}
      </p>
      {chosen !== undefined && (
        <ActionDialog
          {...context}
          name={chosen.name}
          action={chosen.action}
          close={(outcome) => {
            setOpen(null);
            setNews(outcome);
          }}
        />
      )}
    </div>
  );
}

function ActionButton({ action, open }: { readonly action: Action; readonly open: () => void }) {
  return (
    <button
      type="button"
      class={action.isMain === true ? 'main' : ''}
      disabled={!mayUse(action.role)}
      onClick={open}
    >
      {action.label}
    </button>
  );
}

function mayUse(role: Role): boolean {
  const own = identity.value?.role ?? 'view';
  return roles.indexOf(own) >= roles.indexOf(role);
}

/** `"Roll back" needs the role approve; yours is operate.` */
function missingText(actions: readonly Action[]): string {
  const needs = roles.flatMap((role) => {
    const labels = actions.filter((action) => action.role === role).map(({ label }) => label);
    return labels.length === 0 ? [] : [`${labels.join(', ')}: role ${role}`];
  });
  return `Your role is ${identity.value?.role ?? 'view'}, which does not allow ${needs.join('; ')}.`;
}
