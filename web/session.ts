/** Who uses this tab. Its token is in the tab's own storage, which ends with the tab. */
import { signal } from '@preact/signals';

import type { components } from '../client/http/gen/paths.ts';
import { allows, grantText, hasLabels, type Grant, type Labels, type Role } from '../core/roles.ts';

type Identity = components['schemas']['Identity'];

const storedAs = 'quorumshift-token';

/** Null: nobody has signed in. */
export const identity = signal<Identity | null>(null);

/** Why the form is shown; null while it is not known whether it has to be. */
export const signInReason = signal<string | null>(null);

export function beginSession(): void {
  if (!takeToken()) void recognize('');
  addEventListener('hashchange', takeToken);
}

/** Takes the token of `#token=…` out of the address, so that none is shown or kept there. */
function takeToken(): boolean {
  const given = /^#token=(.*)$/.exec(location.hash)?.[1];
  if (given === undefined) return false;
  history.replaceState(null, '', `${location.pathname}#/`);
  void signIn(new URLSearchParams(`token=${given}`).get('token') ?? '');
  return true;
}

function grants(): readonly Grant[] {
  return identity.value?.grants ?? [{ role: identity.value?.role ?? 'view', labels: null }];
}

/** `approve for team=a`, or only the role of an unlimited user. */
export function grantsText(): string {
  return grants().map(grantText).join(' and ');
}

/**
 * Whether the user has this role or a higher one.
 * @param within a cluster's labels, or `any` for some cluster; by default no limited grant counts
 */
export function mayUse(role: Role, within?: Labels | 'any'): boolean {
  const covers = ({ labels }: Grant): boolean =>
    labels === null || within === 'any' || (within !== undefined && hasLabels(within, labels));
  return grants().some((grant) => allows(grant.role, role) && covers(grant));
}

export function sessionToken(): string | null {
  return sessionStorage.getItem(storedAs);
}

export async function signIn(pasted: string): Promise<void> {
  // Chats and editors put quotation marks around a token.
  const token = pasted.replaceAll(/^[\s\p{Quotation_Mark}`]+|[\s\p{Quotation_Mark}`]+$/gu, '');
  if (!/^[\w-]+$/.test(token)) {
    signOut('This is not a token, which has only letters, digits, "_" and "-". Copy it again.');
    return;
  }
  sessionStorage.setItem(storedAs, token);
  await recognize('The server does not know this token.');
}

export function signOut(reason: string): void {
  sessionStorage.clear();
  identity.value = null;
  signInReason.value = reason;
}

/** A server without tokens, or behind a proxy that signs in, knows us as we are. */
async function recognize(refusal: string): Promise<void> {
  const token = sessionToken();
  const headers = token === null ? {} : { authorization: `Bearer ${token}` };
  try {
    const response = await fetch(new URL('v1/identity', location.href), { headers });
    if (response.ok) {
      identity.value = (await response.json()) as Identity;
      signInReason.value = null;
    } else signOut(response.status === 401 ? refusal : 'The server refused to identify you.');
  } catch {
    signInReason.value = 'The server does not answer. Is "quorumshift api" running?';
  }
}
