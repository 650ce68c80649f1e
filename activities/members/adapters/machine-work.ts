/** What a server's process does for its machine besides Raft, and what its stop does to that. */
import { z } from 'zod';

import { Obstacle, type Warning } from '../../preflight/findings.ts';
import type { ServerApi } from './server-api.ts';
import type { StopManner } from './server-program.ts';

const nothing = 'it is only a server';

const nomadSchema = z.object({
  config: z.object({
    LeaveOnTerm: z.boolean().optional(),
    LeaveOnInt: z.boolean().optional(),
    Client: z.object({ Enabled: z.boolean(), Drain: z.object({}).nullish() }).nullish(),
    Server: z.object({
      MinHeartbeatTTL: z.number().optional(),
      HeartbeatGrace: z.number().optional(),
    }),
  }),
});

const consulSchema = z.object({
  // Unlike the list of services, this count does not depend on the token's policy.
  Stats: z.object({ agent: z.object({ services: z.coerce.number() }).optional() }),
  DebugConfig: z.object({ DNSPort: z.number().optional() }).nullish(),
});

const peersSchema = z.object({ Servers: z.array(z.unknown()) });

const eligible = 'nomad node eligibility -enable -self';

/** @throws Obstacle if the server is also a client, which this stop would drain (SITE-12) */
export async function nomadWork(api: ServerApi, manner?: StopManner): Promise<string | Warning> {
  const { config } = await api.get('agent/self', nomadSchema);
  const { Client, Server, LeaveOnInt = false, LeaveOnTerm = false } = config;
  if (Client?.Enabled !== true) return nothing;
  const { interrupts = true, terminates = true, drainedBy, undoesDrain } = manner ?? {};
  // Nomad drains only at a signal on which it also leaves.
  const isSignaled = (interrupts && LeaveOnInt) || (terminates && LeaveOnTerm);
  const by = drainedBy ?? (Client.Drain != null && isSignaled ? 'drain_on_shutdown' : null);
  if (by === null) {
    // Only a leader misses heartbeats, and a new one gives each client five minutes.
    const { Servers } = await api.get('operator/raft/configuration?stale', peersSchema);
    if (Servers.length === 1)
      return 'it is also a client, and the only server keeps its allocations';
    const seconds = [Server.MinHeartbeatTTL, Server.HeartbeatGrace].reduce<number>(
      (sum, nanoseconds) => sum + (nanoseconds ? nanoseconds / 1e9 : 10),
      0,
    );
    return {
      warning: `the server is also a client, whose tasks keep running during the stop; if that outlasts its heartbeat, about ${Math.round(seconds)} s, Nomad counts its allocations as lost, starts them elsewhere, and stops them here when it returns`,
      remedy: `give a job that must not run twice a "disconnect" block, or, if other clients have room, drain this one first, and run "${eligible}" there afterwards`,
    };
  }
  const drains = `the server is also a client, and this stop drains it (${by})`;
  if (undoesDrain === true)
    return { warning: drains, remedy: 'make sure that its allocations fit on the other clients' };
  // At SIGQUIT, Nomad prints its stacks and exits without leaving.
  const signal = LeaveOnInt ? (LeaveOnTerm ? 'SIGQUIT' : 'SIGTERM') : 'SIGINT';
  const avoid =
    drainedBy === undefined
      ? `set KillSignal=${signal} in its unit until the migration has ended`
      : 'remove that command';
  throw new Obstacle(
    `${drains}, so it returns ineligible, and runs no allocation`,
    `to avoid the drain, ${avoid}; after a drain, run "${eligible}" there`,
  );
}

/** @throws Obstacle if the machine resolves names through this server (SITE-12) */
export async function consulWork(api: ServerApi): Promise<string | Warning> {
  const { Stats, DebugConfig } = await api.get('agent/self', consulSchema);
  const services = Stats.agent?.services ?? 0;
  const isResolver = DebugConfig?.DNSPort === 53;
  const losses = [
    services > 0 &&
      `discovery omits the ${services === 1 ? 'service that is' : `${services} services that are`} registered with it`,
    isResolver && 'nothing answers on its DNS port 53',
  ].filter((text) => text !== false);
  if (losses.length === 0) return nothing;
  const warning = `the server is also its machine’s agent: while it is stopped, ${losses.join(', and ')}`;
  const remedy = 'make sure that their users can turn to another machine';
  if (isResolver)
    throw new Obstacle(warning, 'move its DNS behind a resolver that has other servers');
  return { warning, remedy };
}
