/** What operators and parents have sent to an earlier run, the same for each kind of run. Pure. */
import { z } from 'zod';

import { holdOf, type Hold } from '../../../../core/decisions/decision.ts';
import {
  addOverrides,
  overrideNames,
  standingTerms,
  type WithSiteTerms,
} from '../../../../core/migration/overrides.ts';
import type { Signed } from '../../../../core/signed-orders.ts';
import type { KeptRun } from '../../../../schemas/checkpoint/kept-run.ts';
import { holdSchema } from '../../../../schemas/decision.ts';
import { sha256Text } from '../../../../workflows/shared/sha256-text.ts';
import { messagesOf, parsed, type EarlierRun, type Message } from '../earlier-run.ts';
import { unhandledSignals } from '../read-checkpoint.ts';

export const decisionSchema = z.object({ by: z.string(), reason: z.string().default('') });

/** The terms of a request, a state or a message. */
export const termFields = {
  signed: z.record(z.string(), z.string()).exactOptional(),
  site: z
    .object({
      allow: z.array(z.enum(overrideNames)),
      warnsOnly: z.literal(true).exactOptional(),
      budgetsSpace: z.literal(true).exactOptional(),
    })
    .exactOptional(),
};

/** An operation's other fields are for the handler of the request. */
const operationSchema = z.looseObject({
  operationId: z.string(),
  by: z.string(),
  reason: z.string().exactOptional(),
  atMs: z.number().exactOptional(),
  order: z.string().exactOptional(),
});

export type Received = Message<z.infer<typeof operationSchema>>;

/** A request in the audit lines that a state had yet to write, or from an earlier handover. */
export const pendingSchema = z.object({ name: z.string(), given: operationSchema });

/** The name under which a handover appears in the audit log. */
export const handedOverBy = 'quorumshift (upgrade)';

/** The updates, and the parent's orders under the names of the updates that they act like. */
export function receivedRequests(run: EarlierRun): Received[] {
  const orders = messagesOf(run, 'signal', 'memberOrder', 'clusterOrder');
  return parsed(operationSchema, [...messagesOf(run, 'update'), ...orders])
    .toSorted((a, b) => a.at - b.at)
    .map((one) => (one.kind === 'signal' ? { ...one, name: one.given.order ?? '' } : one));
}

/** A request that only the run's argument has. It precedes every event of the history. */
export function fromState(run: EarlierRun, name: string, given: object): Received {
  const operationId = `${name}-${sha256Text(JSON.stringify([run.startedMs, given])).slice(0, 16)}`;
  const all = { operationId, by: handedOverBy, ...given };
  return { kind: 'update', name, given: all, at: 0, atMs: run.startedMs };
}

const sentHold = z.object({ hold: holdSchema });

/** The holds that a client has signalled, and that the run's code has not seen. */
export function unhandledHolds(run: EarlierRun, subject: string): Hold[] {
  return unhandledSignals(run)
    .filter(({ name }) => name === 'keptHold')
    .map(({ given }) => holdOf(sentHold.parse(given).hold, subject));
}

const carrying = z.object({ ...termFields, allow: z.array(z.enum(overrideNames)).default([]) });

/** The signed orders and the overrides that the run has collected. */
export function collectedTerms(
  run: EarlierRun,
  first: Signed & WithSiteTerms,
): Pick<KeptRun, 'signed' | 'site'> {
  const signals = messagesOf(run, 'signal', 'memberOrder', 'clusterOrder', 'signedOrders');
  const received = [...messagesOf(run, 'update'), ...signals].toSorted((a, b) => a.at - b.at);
  const all = parsed(carrying, received).map(({ given }) => given);
  const orders = [first, ...all].flatMap(({ signed }) => (signed ? [signed] : []));
  const allowed = all.flatMap(({ allow, site }) => [...allow, ...(site?.allow ?? [])]);
  return {
    site: standingTerms({ site: addOverrides(first, allowed) }),
    ...(orders.length > 0 && { signed: Object.fromEntries(orders.flatMap(Object.entries)) }),
  };
}

/** A run from before 0.17.0 has no checkpoint of its own, so the control store may know more. */
export const earlierFields = {
  checkpoint: 1,
  lines: [],
  operationIds: [],
  needsStore: true,
  abandon: null,
  resumedBy: handedOverBy,
} as const;

/**
 * Reads a run's argument by the schema of its form.
 * @throws if no release has written such an argument
 */
export function argumentOf<Read>(
  { argument }: EarlierRun,
  forms: Readonly<Record<'request' | 'carried' | 'numbered' | 'parted', z.ZodType<Read>>>,
): Read {
  const { state, carried } = outline.parse(argument);
  if (state === undefined) return (carried ? forms.carried : forms.request).parse(argument);
  return (state.version === undefined ? forms.parted : forms.numbered).parse(state);
}

/** 0.1.0 adds `carried` to its request. Only the states up to 0.15.0 are numbered. */
const outline = z.object({
  carried: z.object({}).optional(),
  state: z.looseObject({ version: z.literal([1, 2, 3]).optional() }).optional(),
});
