/** Sends one request for lost-fleet.ts, as the API would, and prints its cost as JSON. */
import { InterceptingCall } from '@grpc/grpc-js';
import {
  Client,
  Connection,
  defaultGrpcRetryOptions,
  makeGrpcRetryInterceptor,
} from '@temporalio/client';

import { storeReader } from '../client/resume/store-reader.ts';
import { FleetClient } from '../client/temporal/fleet-client.ts';
import { orphanedRuns } from '../client/temporal/orphaned-runs.ts';
import { openControlStore, type ControlStore } from '../control/store/control-store.ts';
import { tableNames } from '../control/store/store-messages.ts';

export interface RequestCost {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly peakMB: number;
  /** The numbers of calls. */
  readonly temporal: number;
  readonly stored: number;
}

const [request, fleet = '', controlDir = '', address = '', namespace = ''] = process.argv.slice(2);
const calls = { temporal: 0, stored: 0 };

function counting(store: ControlStore): ControlStore {
  const get = (target: object, name: string): unknown => {
    calls.stored += 1;
    return Reflect.get(target, name);
  };
  const tables = tableNames.map((name) => [name, new Proxy(store[name], { get })] as const);
  return { ...store, ...Object.fromEntries(tables) };
}

const connection = await Connection.connect({
  address,
  interceptors: [
    (given, next) => {
      calls.temporal += 1;
      return new InterceptingCall(next(given));
    },
    makeGrpcRetryInterceptor(defaultGrpcRetryOptions()),
  ],
});
const store = await openControlStore({ controlDir });
const client = new Client({ connection, namespace });
const options = { client, identity: 'bench', runs: storeReader(counting(store)) };

/** @returns whether the answer is that of a lost fleet */
async function send(): Promise<boolean> {
  const fleets = new FleetClient(options);
  if (request === 'status') return (await fleets.status(fleet)).interruption?.cause === 'lost';
  if (request === 'orphans') return (await orphanedRuns(options, []))?.rollouts.length === 1;
  return (await fleets.resume(fleet, { ifInterrupted: true })).resumed?.did === 'continued';
}

const [startedMs, cpuBefore] = [performance.now(), process.cpuUsage()];
if (!(await send())) throw new Error(`${request} has not found the lost fleet`);
const { user, system } = process.cpuUsage(cpuBefore);
const cost: RequestCost = {
  seconds: (performance.now() - startedMs) / 1000,
  cpuSeconds: (user + system) / 1e6,
  peakMB: Math.round(process.resourceUsage().maxRSS / 1000),
  ...calls,
};
console.log(JSON.stringify(cost));
await Promise.all([store.close(), connection.close()]);
