import type { ComponentChildren } from 'preact';

import type { Labels } from '../../core/roles.ts';
import { mayUse } from '../session.ts';

/** Leads to the form, if the user may plan. */
export function StartLink({
  to = '',
  about,
  within,
  isQuiet = false,
  children,
}: {
  /** What the form begins with: `cluster/kv`. */
  readonly to?: string;
  /** Tells a screen reader which of many equal links this is. */
  readonly about?: string;
  /** The labels of its cluster, or `any`. Without it, only an unlimited user gets the link. */
  readonly within?: Labels | 'any';
  readonly isQuiet?: boolean;
  readonly children: ComponentChildren;
}) {
  if (!mayUse('operate', within)) return null;
  return (
    <a class={isQuiet ? 'quiet' : 'button main'} href={`#/start/${to}`}>
      {children}
      {about !== undefined && <span class="hidden"> for {about}</span>}
    </a>
  );
}
