/**
 * API tokens: `qs_` and 32 random bytes in base64url. Only their SHA-256 is stored. It reveals
 * nothing about a secret with 256 random bits, and a slow hash would add nothing.
 *
 * The secret of a token with labels begins with `qs_limited_`. Releases before 0.11.0 would ignore
 * its labels, and may still have the store open, but they refuse a secret of that length (AUTH-3).
 */
import { createHash, randomBytes, randomUUID, timingSafeEqual } from 'node:crypto';

import { assert, fail } from '../../core/errors.ts';
import { roles, type Labels, type Role } from '../../core/roles.ts';
import { count, countOrNull, text, textOrNull } from './control-tables.ts';
import type { Row, StoreDatabase } from './store-database.ts';

export { roles, type Role };

/** Times in milliseconds since 1970. */
export interface TokenInfo {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** It may change only the clusters with all of these labels. Null if it is unlimited. */
  readonly labels: Labels | null;
  readonly createdAt: number;
  readonly createdBy: string;
  /** Null if the token never expires. */
  readonly expiresAt: number | null;
  /** Accurate to about a minute. */
  readonly lastUsedAt: number | null;
  readonly revokedAt: number | null;
  /** Set from a restore of the store until an administrator confirms the token. */
  readonly suspendedAt: number | null;
}

/** A token's use is recorded at most this often, so that not every request costs a write. */
const lastUsedMs = 60_000;

const secretPattern = /^qs_(limited_)?[A-Za-z0-9_-]{43}$/;

export class TokenTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /** The secret is returned here, and stored nowhere. @throws `token.exists` */
  create(given: {
    readonly name: string;
    readonly role: Role;
    readonly labels?: Labels | null;
    readonly createdBy: string;
    readonly expiresAt: number | null;
  }): { readonly secret: string; readonly token: TokenInfo } {
    const { name, role, labels = null, createdBy, expiresAt } = given;
    const prefix = labels === null ? 'qs_' : 'qs_limited_';
    const secret = `${prefix}${randomBytes(32).toString('base64url')}`;
    return this.#tables.change(() => {
      if (this.#active(name) !== null) {
        throw fail('token.exists', { name, actual: 'another token has this name' });
      }
      const id = randomUUID();
      this.#tables.run(
        `INSERT INTO token(id, name, hash, role, created_at, created_by, expires_at, labels)
           VALUES (?, ?, ?, ?, ?, ?, ?, ?)`,
        id,
        name,
        hashOf(secret),
        role,
        Date.now(),
        createdBy,
        expiresAt,
        labels && JSON.stringify(labels),
      );
      const row = this.#tables.one('SELECT * FROM token WHERE id = ?', id);
      assert(row !== null, 'a token that was written is there');
      return { secret, token: infoOf(row) };
    });
  }

  /** Newest first, including revoked tokens. */
  list(): TokenInfo[] {
    const rows = this.#tables.all('SELECT * FROM token ORDER BY created_at DESC, id');
    return rows.map(infoOf);
  }

  /**
   * Revokes by name or id. Once this returns, no process accepts the token. @throws `token.unknown`
   */
  revoke(nameOrId: string): TokenInfo {
    return this.#tables.change(() => {
      const row = this.#named(nameOrId, 'revoke');
      const revokedAt = countOrNull(row, 'revoked_at') ?? Date.now();
      this.#tables.run('UPDATE token SET revoked_at = ? WHERE id = ?', revokedAt, text(row, 'id'));
      return { ...infoOf(row), revokedAt };
    });
  }

  /** Ends a suspension. A revoked token stays revoked. @throws `token.unknown` */
  confirm(nameOrId: string): TokenInfo {
    return this.#tables.change(() => {
      const row = this.#named(nameOrId, 'confirm');
      this.#tables.run('UPDATE token SET suspended_at = NULL WHERE id = ?', text(row, 'id'));
      return { ...infoOf(row), suspendedAt: null };
    });
  }

  /** The token that has this secret; null if there is none, or it is no longer or not yet valid. */
  verify(secret: string): TokenInfo | null {
    const [isSecret, isLimited] = secretPattern.exec(secret) ?? [];
    if (isSecret === undefined) return null;
    const hash = hashOf(secret);
    const row = this.#tables.one('SELECT * FROM token WHERE hash = ?', hash);
    if (row === null) return null;
    // The index compares hashes, so its timing reveals nothing that leads to a secret.
    if (!timingSafeEqual(Buffer.from(hash), Buffer.from(text(row, 'hash')))) return null;
    const token = infoOf(row);
    // A copy of the store that has lost the labels must not lift the limit.
    if (isLimited !== undefined && token.labels === null) return null;
    const now = Date.now();
    if (token.revokedAt !== null || token.suspendedAt !== null) return null;
    if (token.expiresAt !== null && token.expiresAt <= now) return null;
    if (token.lastUsedAt !== null && now - token.lastUsedAt < lastUsedMs) return token;
    this.#tables.run('UPDATE token SET last_used_at = ? WHERE id = ?', now, token.id);
    return { ...token, lastUsedAt: now };
  }

  #named(nameOrId: string, action: string): Row {
    const byId = this.#tables.one('SELECT * FROM token WHERE id = ?', nameOrId);
    const row = byId ?? this.#active(nameOrId);
    if (row === null) throw fail('token.unknown', { action, name: nameOrId });
    return row;
  }

  #active(name: string): Row | null {
    const sql = 'SELECT * FROM token WHERE name = ? AND revoked_at IS NULL';
    return this.#tables.one(sql, name);
  }
}

function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex');
}

function infoOf(row: Row): TokenInfo {
  const role = roles.find((known) => known === row['role']);
  assert(role !== undefined, 'a token has a known role');
  return {
    id: text(row, 'id'),
    name: text(row, 'name'),
    role,
    labels: JSON.parse(textOrNull(row, 'labels') ?? 'null') as Labels | null,
    createdAt: count(row, 'created_at'),
    createdBy: text(row, 'created_by'),
    expiresAt: countOrNull(row, 'expires_at'),
    lastUsedAt: countOrNull(row, 'last_used_at'),
    revokedAt: countOrNull(row, 'revoked_at'),
    suspendedAt: countOrNull(row, 'suspended_at'),
  };
}
