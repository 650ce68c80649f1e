/** `quorumshift token create|list|revoke|confirm`: who may use the API, and as what. */
import pc from 'picocolors';

import { parseLabels } from '../../control/rollouts/rollout-input.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { audited } from '../options/audited.ts';
import type { TokenInfo } from '../../control/store/token-table.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { isName } from '../../core/ids.ts';
import { grantText, labelsText, type Role } from '../../core/roles.ts';
import { identity } from '../connection/identity.ts';
import { withControlStore, type ControlStoreOptions } from '../options/control-store-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';
import { warn } from '../text/terminal-text.ts';

interface TokenOptions extends ControlStoreOptions {
  readonly output: OutputFormat;
}

interface CreateOptions extends TokenOptions {
  readonly role: Role;
  readonly label?: readonly string[];
  /** In milliseconds; Infinity means never. */
  readonly expires: number;
  readonly reason?: string;
}

export async function create(name: string, options: CreateOptions): Promise<void> {
  if (!isName(name)) {
    const reason = `"${name}" is not a valid token name: use letters, digits, ".", "_" and "-"`;
    throw fail('usage.invalid', { reason });
  }
  const { role, expires, reason = '' } = options;
  const expiresAt = expires === Infinity ? null : Date.now() + expires;
  const labels = options.label === undefined ? null : parseLabels(options.label);
  const grant = grantText({ role, labels });
  const change = { action: 'token.create', name, reason: `as ${grant}. ${reason}`.trim() };
  const createdStore = await createMissingStore(options);
  if (createdStore !== null) {
    const warning = `there was no control store, so a new one was created in ${createdStore}. The token works only with an API that uses this store. To use another store, name it with --control-config or --control-dir.`;
    warn(warning);
  }
  const { token, secret } = await withControlStore(options, { create: false }, (store) =>
    audited(store, change, () =>
      store.tokens.create({ name, role, labels, createdBy: identity(), expiresAt }),
    ),
  );
  const answer = { t: 'token', ...shown(token), secret, ...(createdStore && { createdStore }) };
  print(options.output, answer, () => {
    const until = expiresAt === null ? 'never expires' : `expires ${timeText(expiresAt)}`;
    return [
      `token ${name} (${grant}), ${until}; it is shown only once:`,
      '',
      secret,
      '',
      'use it: curl -H "Authorization: Bearer <token>" …',
    ].join('\n');
  });
}

/** @returns where it has created the store; null if there was one */
async function createMissingStore(options: TokenOptions): Promise<string | null> {
  try {
    return await withControlStore(options, { create: false }, async () => null);
  } catch (error) {
    // A store that is unusable for another reason fails again.
    if (!hasCode(error, 'store.unusable')) throw error;
    return withControlStore(options, { create: true }, async ({ place }) => place);
  }
}

export async function list(options: TokenOptions): Promise<void> {
  const tokens = await withControlStore(options, { create: false }, (store) => store.tokens.list());
  print(options.output, { t: 'tokens', tokens: tokens.map(shown) }, () =>
    textTable([
      ['name', 'role', 'state', 'created', 'expires', 'last used', 'by', 'id', 'limit'],
      ...tokens.map((token) => [
        token.name,
        token.role,
        stateOf(token),
        timeText(token.createdAt),
        token.expiresAt === null ? 'never' : timeText(token.expiresAt),
        token.lastUsedAt === null ? 'never' : timeText(token.lastUsedAt),
        token.createdBy,
        token.id,
        token.labels === null ? 'none' : labelsText(token.labels),
      ]),
    ]),
  );
}

export async function revoke(
  nameOrId: string,
  options: TokenOptions & { readonly reason?: string },
): Promise<void> {
  const { reason = '' } = options;
  const change = { action: 'token.revoke', name: nameOrId, reason };
  const token = await withControlStore(options, { create: false }, (store) =>
    audited(store, change, () => store.tokens.revoke(nameOrId)),
  );
  print(
    options.output,
    { t: 'token', ...shown(token) },
    () =>
      `${pc.green('revoked')} token ${token.name} (${grantText(token)}): requests with it are now refused`,
  );
}

export async function confirm(
  names: readonly string[],
  options: TokenOptions & { readonly reason?: string },
): Promise<void> {
  const { reason = '' } = options;
  await withControlStore(options, { create: false }, async (store) => {
    for (const name of names) {
      const change = { action: 'token.confirm', name, reason };
      const token = await audited(store, change, () => store.tokens.confirm(name));
      const text = `token ${token.name} (${grantText(token)}) is ${stateOf(token)}`;
      print(options.output, { t: 'token', ...shown(token) }, () => text);
    }
  });
}

/**
 * Creates a token for a process that this user runs. It invalidates any token of the same name that
 * a killed process left.
 */
export async function processToken(
  store: ControlStore,
  { name, role, reason }: { readonly name: string; readonly role: Role; readonly reason: string },
): Promise<{ readonly secret: string; revoke(): Promise<void> }> {
  const end = async (): Promise<void> => {
    await audited(store, { action: 'token.revoke', name, reason }, () => store.tokens.revoke(name));
  };
  const all = await store.tokens.list();
  if (all.some((token) => token.name === name && token.revokedAt === null)) await end();
  const { secret } = await audited(store, { action: 'token.create', name, reason }, () =>
    store.tokens.create({ name, role, createdBy: identity(), expiresAt: null }),
  );
  return { secret, revoke: end };
}

function stateOf({ revokedAt, expiresAt, suspendedAt }: TokenInfo): string {
  if (revokedAt !== null) return 'revoked';
  if (expiresAt !== null && expiresAt <= Date.now()) return 'expired';
  return suspendedAt === null ? 'valid' : 'suspended';
}

function shown(token: TokenInfo) {
  const { createdAt, expiresAt, lastUsedAt, revokedAt, suspendedAt, ...rest } = token;
  const time = (ms: number | null) => (ms === null ? null : new Date(ms).toISOString());
  return {
    ...rest,
    state: stateOf(token),
    createdAt: time(createdAt),
    expiresAt: time(expiresAt),
    lastUsedAt: time(lastUsedAt),
    revokedAt: time(revokedAt),
    suspendedAt: time(suspendedAt),
  };
}

function timeText(ms: number): string {
  return new Date(ms).toISOString().slice(0, 16).replace('T', ' ');
}
