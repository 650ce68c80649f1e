/** A user's program that awaits and watches a replica's migration, and prints what it meets. */
import { subscribe } from 'node:diagnostics_channel';

import { HttpControlPlane } from '../../library/http.ts';

subscribe('undici:request:headers', (message) => {
  const { request, response } = message as {
    readonly request: { readonly path: string };
    readonly response: { readonly statusCode: number };
  };
  console.log(`${response.statusCode} ${request.path}`);
});
subscribe('undici:client:connectError', (message) => {
  console.log((message as { readonly error: NodeJS.ErrnoException }).error.code);
});

const [url = '', member = ''] = process.argv.slice(2);
const { migrations } = new HttpControlPlane({ url, retryMs: 0 });
const replica = { cluster: 'kv', member };

async function watched(): Promise<unknown> {
  let last: unknown;
  for await (const { status } of migrations.watch(replica)) {
    console.log('watching');
    last = status?.outcome;
  }
  return last;
}

const [{ outcome }, last] = await Promise.all([migrations.result(replica), watched()]);
console.log(`ended: ${outcome} ${String(last)}`);
