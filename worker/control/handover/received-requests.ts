/** What operators and parents have sent to an earlier run, the same for each kind of run. Pure. */
import {
  addOverrides,
  type Override,
  type WithSiteTerms,
} from '../../../core/migration/overrides.ts';
import type { Signed } from '../../../core/signed-orders.ts';
import type { Operation } from '../../../workflows/messages.ts';
import { messagesOf, type EarlierRun, type Message } from './earlier-run.ts';

export type Received = Message<Operation & Readonly<Record<string, unknown>>>;

/** The name under which a handover appears in the audit log. */
export const handedOverBy = 'quorumshift (upgrade)';

/** The updates, and the parent's orders under the names of the updates that they act like. */
export function receivedRequests(run: EarlierRun): Received[] {
  return (run.messages as Received[]).flatMap((one) => {
    if (one.kind === 'update') return one;
    const isOrder = one.kind === 'signal' && ['memberOrder', 'clusterOrder'].includes(one.name);
    return isOrder ? { ...one, name: String(one.given['order']) } : [];
  });
}

/** A request that only the run's state remembers. It precedes every event of the history. */
export function fromState(run: EarlierRun, name: string, given: object): Received {
  const operationId = `${name}-${run.startedMs}`;
  const all = { operationId, by: handedOverBy, ...given };
  return { kind: 'update', name, given: all, at: 0, atMs: run.startedMs };
}

/** The signed orders and the overrides that the run has collected. */
export function collectedTerms(
  run: EarlierRun,
  first: Signed & WithSiteTerms,
): Signed & Required<WithSiteTerms> {
  type Carrying = Signed & WithSiteTerms & { readonly allow?: readonly Override[] };
  const all = [...messagesOf<Carrying>(run, 'update'), ...messagesOf<Carrying>(run, 'signal')]
    .toSorted((a, b) => a.at - b.at)
    .map(({ given }) => given);
  const orders = [first, ...all].flatMap(({ signed }) => (signed ? [signed] : []));
  const allowed = all.flatMap(({ allow = [], site }) => [...allow, ...(site?.allow ?? [])]);
  return {
    site: addOverrides(first, allowed),
    ...(orders.length > 0 && { signed: Object.fromEntries(orders.flatMap(Object.entries)) }),
  };
}
