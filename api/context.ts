/** The context that the routes share. */
import type { IncomingMessage, ServerResponse } from 'node:http';

import type { Client } from '@temporalio/client';
import type { FastifyBaseLogger, FastifyInstance, RawServerDefault } from 'fastify';
import type { ZodTypeProvider } from 'fastify-type-provider-zod';

import type { Editor } from '../client/schedules/pinning.ts';
import { storeReader } from '../client/resume/store-reader.ts';
import { ClusterClient } from '../client/temporal/cluster-client.ts';
import { FleetClient } from '../client/temporal/fleet-client.ts';
import { MachineClient } from '../client/temporal/machine-client.ts';
import { MigrationClient } from '../client/temporal/migration-client.ts';
import { ScheduleClient } from '../client/temporal/schedule-client.ts';
import type { ControlStore } from '../control/store/control-store.ts';
import type { Problem } from '../schemas/http/problem.ts';
import type { Authentication } from './auth/authentication.ts';
import type { EventStreams } from './events/event-stream.ts';
import type { ApiMetrics } from './metrics.ts';
import type { Changes } from './requests/idempotent-changes.ts';

export interface Clients {
  readonly migrations: MigrationClient;
  readonly clusters: ClusterClient;
  readonly fleets: FleetClient;
  readonly schedules: ScheduleClient;
  readonly machines: MachineClient;
  /** The directory of the key with which the clients sign. */
  readonly keyDir?: string | undefined;
}

/** Creates the clients for one caller. The clients hold nothing but the connection. */
export function clientsOf(
  client: Client,
  store?: ControlStore,
  keyDir?: string,
): (by: string) => Clients {
  const knownHosts = async () => {
    const clusters = (await store?.inventories.current())?.inventory.clusters ?? [];
    return clusters.flatMap(({ members }) => members.map(({ host }) => host));
  };
  const runs = store && storeReader(store);
  return (identity) => ({
    migrations: new MigrationClient({ client, identity, knownHosts, keyDir, runs }),
    clusters: new ClusterClient({ client, identity, keyDir, runs }),
    fleets: new FleetClient({ client, identity, keyDir, runs }),
    schedules: new ScheduleClient({ client, identity, runs }),
    machines: new MachineClient(client),
    keyDir,
  });
}

export { storeReader };

/** The identity for reads, which are not recorded. */
export const reader = 'api';

export interface ApiContext {
  readonly temporal: Client;
  readonly store: ControlStore;
  /** Clients that record the given caller in their requests. */
  readonly clients: (by: string) => Clients;
  readonly authentication: Authentication;
  readonly changes: Changes;
  readonly streams: EventStreams;
  readonly metrics: ApiMetrics;
  /** Describes an error as a response would. */
  readonly problemOf: (error: unknown, instance: string) => Problem;
}

export function editorOf({ temporal, store, clients }: ApiContext, by: string): Editor {
  return { client: temporal, store, identity: by, keyDir: clients(by).keyDir };
}

export type ApiApp = FastifyInstance<
  RawServerDefault,
  IncomingMessage,
  ServerResponse,
  FastifyBaseLogger,
  ZodTypeProvider
>;

/** Casts a read-only value to the type of a response schema. Serialization does not modify it. */
export type Mutable<Value> = Value extends readonly (infer Item)[]
  ? Mutable<Item>[]
  : Value extends object
    ? { -readonly [Key in keyof Value]: Mutable<Value[Key]> }
    : Value;

export function answer<Value>(value: Value): Mutable<Value> {
  return value as Mutable<Value>;
}
