/** A host that is killed with -9 at a chosen moment. */
import { once } from 'node:events';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import { startHost, type HostPlace } from './host-process.ts';

const killedHost = join(import.meta.dirname, 'killed-host.js');

/** It is killed just before it gives this file of kv/n1, in its state directory, a new content. */
export async function mortalHost(place: HostPlace, file: string) {
  // Written under this name, then renamed.
  const draft = join(place.directory, 'state/replicas/kv/n1', `${file}.tmp`);
  const host = await startHost(place, { command: [killedHost, place.config, draft] });
  onTestFinished(() => host.end('SIGKILL'));
  return { ...host, killed: once(host.child, 'exit') };
}
