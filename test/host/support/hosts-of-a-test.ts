/** Storage hosts that end with their test, and an operator's commands to them. */
import { onTestFinished } from 'vitest';

import type { Proof } from '../../../host/proto/gen/storage_host_admin.ts';
import { AdminClient, type Asked } from '../../../host/protocol/admin-client.ts';
import { runCli } from '../../cli/run-cli.ts';
import { startHost, type HostPlace, type HostProcess } from './host-process.ts';

export async function started(place: HostPlace): Promise<HostProcess> {
  const host = await startHost(place);
  onTestFinished(() => host.end('SIGTERM'));
  return host;
}

/** `quorumshift replica <…>` as an operator gives it; what it prints, as JSON. */
export async function replica(place: HostPlace, ...args: readonly string[]) {
  const common = ['--socket', place.adminSocket, '-o', 'jsonl'];
  const { code, stdout, stderr } = await runCli(['replica', ...args, ...common]);
  const said = stdout.toString('utf8').trim();
  return { code, stderr, answer: said === '' ? {} : (JSON.parse(said) as Record<string, unknown>) };
}

/** What `replica(…)` does, without a process for each command. */
export class Operator {
  readonly #socket: string;

  constructor({ adminSocket }: HostPlace) {
    this.#socket = adminSocket;
  }

  ask<Result>(ask: (client: AdminClient, n1: Asked) => Promise<Result>): Promise<Result> {
    const n1 = { replica: 'kv/n1', caller: { by: 'test', claim: undefined } };
    return AdminClient.use({ socket: this.#socket }, (client) => ask(client, n1));
  }

  mirror(target: string): Promise<void> {
    return this.ask((client, n1) =>
      client.mirror({ ...n1, target, bytesPerSecond: null }, () => {}),
    );
  }

  prove(): Promise<Proof> {
    return this.ask((client, n1) => client.prove({ ...n1, readWithinSeconds: null }, () => {}));
  }

  cutOver(): Promise<unknown> {
    return this.ask((client, n1) => client.cutOver({ ...n1, digest: '' }));
  }

  finalize(): Promise<readonly string[]> {
    return this.ask((client, n1) => client.finalize({ ...n1, deletes: false }));
  }

  release(): Promise<unknown> {
    return this.ask((client, n1) => client.release(n1));
  }

  /** @returns what was not deleted */
  delete(): Promise<readonly string[]> {
    return this.ask((client, n1) => client.delete({ ...n1, reason: 'a test' }));
  }

  drop(): Promise<void> {
    return this.ask((client, n1) => client.drop(n1));
  }
}
