/**
 * Configuration of the control plane's own processes (`control.yaml`). Editors show the
 * descriptions; docs/reference/configuration.md has every setting.
 */
import { z } from 'zod';

import { roles } from '../core/roles.ts';
import { nameSchema } from './names.ts';
import { gateSchema, headerName, notifySchema } from './receivers.ts';

/** An address with a port, such as `127.0.0.1:8240` or `[::1]:8240`. */
const placeSchema = z
  .string()
  .regex(/^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]+):\d{1,5}$/, 'must be <host>:<port>')
  .refine((text) => Number(/\d+$/.exec(text)?.[0]) <= 65_535, 'must have a port, 0 to 65535');

const groupGrantSchema = z.strictObject({
  group: z
    .string()
    .regex(/^\S(.*\S)?$/, 'must be the name of one group')
    .describe('A group as the proxy names it.'),
  role: z.enum(roles).describe('The role of its members.'),
  labels: z
    .record(nameSchema, z.string().max(256))
    .refine(
      (labels) => Object.keys(labels).length > 0,
      'is empty: give a label, or remove "labels" for an unlimited grant',
    )
    .exactOptional()
    .describe('Limits their changes to clusters with all of these labels.'),
});

const groupsSchema = z
  .strictObject({
    header: headerName
      .default('x-forwarded-groups')
      .describe('Header with the groups of the user.'),
    separator: z
      .string()
      .regex(/^[ -/:-@[-`{-~]$/, 'must be one punctuation character or a space, such as "|"')
      .default(',')
      .describe('The character between two groups. No name of a group may contain it.'),
    grants: z.array(groupGrantSchema).describe('A user in none of these groups has the role view.'),
  })
  .superRefine(({ separator, grants }, context) => {
    for (const [i, { group }] of grants.entries()) {
      if (!group.includes(separator)) continue;
      const message = `must be the name of one group, without the separator "${separator}"`;
      context.addIssue({ code: 'custom', path: ['grants', i, 'group'], message });
    }
  });

const proxySchema = z.strictObject({
  addresses: z
    .array(z.union([z.ipv4(), z.ipv6()]))
    .min(1)
    .describe('Addresses of the proxy. The headers are ignored in requests from other addresses.'),
  origin: z
    .url({ protocol: /^https?$/ })
    .refine((text) => URL.canParse(text) && new URL(text).origin === text, 'must be an origin')
    .describe('The origin at which people open the page, such as https://quorumshift.example.com.'),
  userHeader: headerName
    .default('x-forwarded-user')
    .describe('Header with the name of the signed-in user.'),
  roleHeader: headerName
    .nullable()
    .exactOptional()
    .describe(
      'Header with the role: view, operate, approve or admin. The proxy must strip it from client requests. Without it and without groups, every user has the role view.',
    ),
  groups: groupsSchema
    .exactOptional()
    .describe('Maps groups to roles and labels. With it, roleHeader is ignored.'),
});

const apiConfigSchema = z.strictObject({
  listen: placeSchema
    .default('127.0.0.1:8240')
    .describe('Where the HTTP API listens: <host>:<port>. Port 0 chooses a free port.'),
  authentication: z
    .enum(['tokens', 'off'])
    .default('tokens')
    .describe(
      'With off, everybody who can connect has full access, so only the loopback interface is allowed.',
    ),
  requestsPerMinute: z
    .number()
    .int()
    .min(1)
    .default(1200)
    .describe('Rate limit for each token, and for each address that sends no token.'),
  proxy: proxySchema
    .nullable()
    .default(null)
    .describe('An authenticating proxy that signs people in, instead of tokens. null: no proxy.'),
});

function isPostgresUrl(text: string): boolean {
  return /^postgres(ql)?:\/\//.test(text) && URL.canParse(text);
}

/** libpq takes a list of hosts after the user, or in the option `host`. */
function namesSeveralHosts(text: string): boolean {
  return /^[^/]*\/\/([^/?@]*@)?[^/?@]*,[^/?@]*([/?]|$)|[?&]host(addr)?=[^&]*(,|%2c)/i.test(text);
}

/**
 * Tells whether a URL has a password, even one with "/" or "#", which makes the rest of the
 * password look like a path or a fragment.
 */
function hasPassword(text: string): boolean {
  if (/^[^:]*:\/\/[^@]*:[^@]*@/.test(text)) return true;
  if (!URL.canParse(text)) return false;
  const { password, searchParams } = new URL(text);
  return password !== '' || [...searchParams.keys()].some((name) => /password/i.test(name));
}

export const postgresSchema = z.strictObject({
  url: z
    .string()
    .refine((text) => !hasPassword(text), {
      error: 'must not contain a password: use passwordFile or PGPASSWORD',
      abort: true,
    })
    .refine((text) => !namesSeveralHosts(text), {
      error: 'names several hosts, but only one is supported: use a name that leads to the primary',
      abort: true,
    })
    .refine(isPostgresUrl, 'must be like postgres://user@host:5432/database')
    .describe(
      'postgres://user@host:5432/database, without a password. TLS: sslmode, sslrootcert, sslcert, sslkey, channel_binding.',
    ),
  passwordFile: z
    .string()
    .startsWith('/')
    .optional()
    .describe('A file with the password. Without it, PGPASSWORD is used.'),
});

/** The URL without its parameters, for messages. */
export function postgresPlace({ url }: PostgresConfig): string {
  return url.replace(/[?#].*/s, '');
}

export const controlConfigSchema = z.strictObject({
  /** How often each cluster is checked; by default once a day. */
  fleetCheckSeconds: z.number().int().min(5).max(604_800).exactOptional(),
  controlDir: z
    .string()
    .startsWith('/')
    .default('/var/lib/quorumshift/control')
    .describe(
      "The control plane's store: a directory on one machine's own disk. With postgres, it holds only audit.head.",
    ),
  postgres: postgresSchema
    .optional()
    .describe(
      'Keeps the store in PostgreSQL instead of SQLite, so that several machines share it.',
    ),
  notify: notifySchema
    .nullable()
    .default(null)
    .describe('Who is notified when a rollout or migration waits, fails or ends. null: nobody.'),
  pageUrl: z
    .url({ protocol: /^https?$/ })
    .exactOptional()
    .describe('The web page’s address, for links in notifications. By default api.proxy.origin.'),
  gates: z
    .record(nameSchema, gateSchema)
    .exactOptional()
    .describe('The queries, webhooks and commands that a policy may name as gates.'),
  keyDir: z
    .string()
    .startsWith('/')
    .exactOptional()
    .describe('The API signs orders, and the control worker verifies answers, with these keys.'),
  api: apiConfigSchema.prefault({}).describe('The HTTP API.'),
});

export type ControlConfig = z.infer<typeof controlConfigSchema>;
export type PostgresConfig = z.infer<typeof postgresSchema>;
export type ProxyConfig = z.infer<typeof proxySchema>;
export type ApiConfig = z.infer<typeof apiConfigSchema>;
