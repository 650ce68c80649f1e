/** The arguments with which a rollout of 0.1.0 to 0.16.0 has begun or continued. Pure. */
import { z } from 'zod';

import { clusterRolloutSchema } from '../../../../schemas/cluster-rollout.ts';
import { authoredSchema, holdSchema } from '../../../../schemas/decision.ts';
import { rolloutPolicySchema } from '../../../../schemas/rollout-policy.ts';
import type { EarlierRun } from '../earlier-run.ts';
import { argumentOf, decisionSchema, pendingSchema, termFields } from './received-requests.ts';

const flag = z.boolean().optional();
const names = z.array(z.string());
const present = z.object({}).optional();

/** Written by the handover to 0.16.0. */
const handedOver = z.object({
  requests: z.array(pendingSchema.extend({ isLogged: z.boolean() })),
  failed: z.record(z.string(), z.string()),
  preflight: z.string().optional(),
  heldLeader: z.string().optional(),
  approvedWaves: z.number().optional(),
});

const started = {
  ...termFields,
  searchAttributes: names.optional(),
  handedOver: handedOver.optional(),
};

const controls = z.object({
  site: termFields.site,
  paused: z.boolean(),
  holds: z.array(holdSchema).optional(),
  bytesPerSecond: z.number().nullable(),
  abandon: authoredSchema.nullish(),
});

export const lineSchema = z.object({
  id: z.string().optional(),
  action: z.string(),
  by: z.string(),
  reason: z.string().optional(),
});

const running = z.object({
  signed: termFields.signed,
  startedMs: z.number(),
  log: z.object({
    lines: z.array(z.object({ entry: lineSchema, request: pendingSchema.optional() })),
  }),
  /** One of these fields is present since 0.12.0, which keeps its decisions in the store. */
  storing: present,
  keeping: present,
});

const clusterRequest = z.object({
  ...started,
  rollout: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('given'), input: clusterRolloutSchema }),
    z.object({
      kind: z.literal('snapshot'),
      snapshot: z.string(),
      cluster: z.string(),
      rolloutId: z.string().optional(),
    }),
  ]),
  coordinator: z.string().nullable(),
  deadlineAtMs: z.number().nullish(),
});

const final = z.object({
  by: z.string(),
  sentMs: z.number().nullable(),
  isAutomatic: flag,
  isOfWave: flag,
  isRequested: flag,
});

const member = z.object({
  spec: z.object({ member: z.string() }),
  stage: z.string(),
  reason: z.string().nullable(),
  isLeftOut: flag,
  ordered: z.object({ final: final.nullable() }).optional(),
});

const clusterControls = controls.extend({ approvedBy: z.string().nullish() });

const clusterState = running.extend({
  request: clusterRequest,
  rollout: clusterRolloutSchema.nullable(),
  members: z.array(member),
  fleet: z.object({ coordinator: z.string().nullable() }),
  waiting: z.object({ kind: z.string(), reason: z.string() }).nullable(),
  transfer: z.object({
    from: z.string().optional(),
    round: z.object({ isHeld: flag, requests: z.number().optional() }).optional(),
  }),
  rollback: decisionSchema.nullish(),
  rollsBackAll: flag,
});

export type EarlierCluster = Pick<z.infer<typeof clusterState>, 'request'> &
  Partial<z.infer<typeof clusterState> & z.infer<typeof clusterControls>>;

/** @throws if no release has written such an argument */
export function earlierCluster(run: EarlierRun): EarlierCluster {
  const parted = clusterState
    .extend({ controls: clusterControls })
    .transform((state) => ({ ...state, ...state.controls }));
  const carried = clusterControls.extend({ startedMs: z.number(), members: z.array(member) });
  return argumentOf<EarlierCluster>(run, {
    request: clusterRequest.transform((request) => ({ ...termsOf(request), request })),
    carried: clusterRequest
      .extend({ carried })
      .transform((one) => ({ ...one.carried, request: one })),
    // A cluster's state has had its parts since 0.13.0.
    numbered: z.union([parted, clusterState.extend(clusterControls.shape)]),
    parted,
  });
}

function termsOf({ signed, site }: z.infer<z.ZodObject<typeof termFields>>) {
  return { ...(signed && { signed }), ...(site && { site }) };
}

const fleetRequest = z.object({
  ...started,
  fleet: z.string(),
  rolloutId: z.string(),
  snapshot: z.string(),
  policy: rolloutPolicySchema,
  requestedBy: z.string(),
  dueMs: z.number().optional(),
});

const fleetControls = controls.extend({
  stopped: decisionSchema.nullable(),
  rollback: decisionSchema.nullable(),
});

const position = z.object({ skip: names, approvedWaves: z.number(), announcedWaves: z.number() });

const cluster = z.object({
  cluster: z.string(),
  standing: z.string(),
  retry: flag,
  reason: z.string().nullish(),
});

const fleetState = running.extend({
  request: fleetRequest,
  // A cluster that only soaks is packed into a list.
  clusters: z
    .array(z.union([cluster, z.array(z.unknown()).transform(() => null)]))
    .transform((all) => all.filter((one) => one !== null)),
});

export type EarlierFleet = Pick<z.infer<typeof fleetState>, 'request'> &
  Partial<z.infer<typeof fleetState> & z.infer<typeof fleetControls> & z.infer<typeof position>> & {
    /** The state is from 0.1.0, whose audit lines name no run. */
    readonly isCarried?: true;
  };

/** @throws if no release has written such an argument */
export function earlierFleet(run: EarlierRun): EarlierFleet {
  const flat = { ...fleetControls.shape, ...position.shape };
  return argumentOf<EarlierFleet>(run, {
    request: fleetRequest.transform((request) => ({ ...termsOf(request), request })),
    carried: fleetRequest
      .extend({ carried: z.object(flat) })
      .transform((one) => ({ ...one.carried, request: one, isCarried: true as const })),
    numbered: fleetState.extend(flat),
    parted: fleetState
      .extend({
        controls: fleetControls,
        waves: z.object({ approved: z.number(), announced: z.number() }),
      })
      .transform(({ controls: own, waves, ...state }) => ({
        ...state,
        ...own,
        approvedWaves: waves.approved,
        announcedWaves: waves.announced,
      })),
  });
}
