/** The web page: a few files that the build has made from web/, kept in memory. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';

import { fail } from '../../core/errors.ts';
import type { ApiApp } from '../context.ts';

/** Beside the compiled API. */
const built = fileURLToPath(new URL('../../web/', import.meta.url));

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** Only the page's own files may run, and they may connect only to this server. */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

const headers = {
  'content-security-policy': policy,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  vary: 'accept-encoding',
};

interface PageFile {
  readonly type: string;
  readonly plain: Buffer;
  readonly zipped: Buffer;
  readonly tag: string;
}

export function addWebPage(app: ApiApp): void {
  const page = readFiles(built).get('index.html');
  const assets = readFiles(join(built, 'assets'));
  const config = { role: 'public', rateLimit: false } as const;
  app.get('/', { config, schema: { hide: true } }, async (request, reply) =>
    // Its name stays the same when its content changes.
    send(request, reply.header('cache-control', 'no-cache'), page),
  );
  const params = z.strictObject({ file: z.string() });
  app.get('/assets/:file', { config, schema: { hide: true, params } }, async (request, reply) => {
    const file = assets.get(request.params.file);
    // Its name contains a digest of its content.
    if (file !== undefined) void reply.header('cache-control', 'max-age=31536000, immutable');
    return send(request, reply, file);
  });
}

/** @throws `request.not-found` */
function send(request: FastifyRequest, reply: FastifyReply, file: PageFile | undefined) {
  if (file === undefined) throw fail('request.not-found', { path: request.url });
  void reply.headers(headers).header('etag', file.tag);
  if (request.headers['if-none-match'] === file.tag) return reply.code(304).send();
  const takesZipped = /\bgzip\b/.test(request.headers['accept-encoding'] ?? '');
  if (takesZipped) void reply.header('content-encoding', 'gzip');
  return reply.type(file.type).send(takesZipped ? file.zipped : file.plain);
}

function readFiles(directory: string): ReadonlyMap<string, PageFile> {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const known = names.flatMap((name) => {
    const type = types[extname(name)];
    return type === undefined ? [] : [{ name, type }];
  });
  return new Map(
    known.map(({ name, type }) => {
      const plain = readFileSync(join(directory, name));
      const digest = createHash('sha256').update(plain).digest('base64url').slice(0, 22);
      return [name, { type, plain, zipped: gzipSync(plain), tag: `"${digest}"` }];
    }),
  );
}
