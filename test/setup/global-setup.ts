/**
 * Once for a run: the toolchains that the chosen files need; one Temporal server with a control
 * worker, started by the first file that asks (see shared-temporal.ts) and stopped at the end; an
 * eye on tests that hang.
 */
import { chmod, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { Server } from 'node:net';
import { join } from 'node:path';

import type { TestProject } from 'vitest/node';

import { useOnlyOwnServers } from '../../worker/dev/own-servers.ts';
import type { TemporalServer } from '../../worker/dev/temporal-server.ts';
import { ReadyProcesses } from '../e2e/support/ready-processes.ts';
import { makeHungTests, type HungTests } from './run/hung-tests.ts';
import { lightenProcesses, standardizeProcesses } from './process-environment.ts';
import { provideToolchains } from './provide-toolchains.ts';
import { storeResult } from './run/run-results.ts';
import { serveSlots } from './run/slots.ts';
import { startTestServer } from './test-server.ts';
import { makeMemoryDirectory } from './memory-directory.ts';
import { timeLimits } from './time-limits.ts';

declare module 'vitest' {
  export interface ProvidedContext {
    /** URL that starts the shared server and answers its address and namespace as JSON. */
    temporalStarter: string;
    /** Directory of the notes of running-test.ts. */
    runningTests: string;
    /** The socket of run/slots.ts. */
    slots: string;
    /** For temporary-directory.ts. */
    memoryDirectory: string;
  }
}

/** More than a test's time-out: one that was only slow is ended by that, with what it has seen. */
const blockedMs = timeLimits.test + 60_000;
const lookMs = 10_000;

let starting: Promise<TemporalServer> | undefined;
let server: TemporalServer | undefined;
const processes = new ReadyProcesses();
let starter: Server | undefined;
let slots: Server | undefined;
let hung: HungTests | undefined;
let memory: string | undefined;
let looking: NodeJS.Timeout | undefined;

export async function setup(project: TestProject): Promise<void> {
  useOnlyOwnServers();
  // A Temporal server would ask its makers for news.
  process.env['TEMPORAL_VERSION_CHECK_DISABLED'] = '1';
  const install = process.env['QUORUMSHIFT_INSTALL_TOOLCHAINS'] === '1';
  await provideToolchains(project.vitest.state.getPaths(), { install });
  lightenProcesses();
  standardizeProcesses();
  // The name is short because a socket's path has at most 107 bytes. Other users write there too.
  memory = await makeMemoryDirectory('q');
  await chmod(memory, 0o1777);
  project.provide('memoryDirectory', memory);
  slots = await serveSlots(join(memory, 'slots'));
  project.provide('slots', join(memory, 'slots'));
  project.provide('runningTests', await watchForHungTests());
  project.provide('temporalStarter', await listenForStart());
}

export async function teardown(): Promise<void> {
  clearInterval(looking);
  await hung?.close();
  slots?.close();
  starter?.close();
  await starting?.catch(() => {});
  await processes.killAll();
  // Its state is thrown away: no need for the seconds of an orderly end.
  await server?.kill();
  if (memory !== undefined) await rm(memory, { recursive: true, force: true, maxRetries: 5 });
}

async function watchForHungTests(): Promise<string> {
  const tests = await makeHungTests((test) => {
    console.error(test);
    storeResult({ file: '', failure: test });
  });
  hung = tests;
  looking = setInterval(() => tests.end(blockedMs), lookMs);
  return tests.directory;
}

async function startShared(): Promise<TemporalServer> {
  server = await startTestServer();
  const { address, namespace } = server;
  const env = { TEMPORAL_ADDRESS: address, TEMPORAL_NAMESPACE: namespace };
  await processes.start('control', ['control', '--no-store'], env);
  return server;
}

async function listenForStart(): Promise<string> {
  const listening = createServer((_request, response) => {
    starting ??= startShared();
    starting.then(
      ({ address, namespace }) => response.end(JSON.stringify({ address, namespace })),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  starter = listening;
  await new Promise<void>((resolve) => listening.listen(0, '127.0.0.1', resolve));
  const address = listening.address();
  if (address === null || typeof address === 'string') throw new TypeError('no TCP address');
  return `http://127.0.0.1:${address.port}/`;
}
