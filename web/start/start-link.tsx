import type { ComponentChildren } from 'preact';

import { mayUse } from '../session.ts';

/** Leads to the form, if the user may plan. */
export function StartLink({
  to = '',
  about,
  isQuiet = false,
  children,
}: {
  /** What the form begins with: `cluster/kv`. */
  readonly to?: string;
  /** Tells a screen reader which of many equal links this is. */
  readonly about?: string;
  readonly isQuiet?: boolean;
  readonly children: ComponentChildren;
}) {
  if (!mayUse('operate')) return null;
  return (
    <a class={isQuiet ? 'quiet' : 'button main'} href={`#/start/${to}`}>
      {children}
      {about !== undefined && <span class="hidden"> for {about}</span>}
    </a>
  );
}
