/**
 * Compares the orders of one request with the trusted keys and with the replica's journal.
 *
 * Anyone who can read the Temporal namespace can copy an order. A decision therefore counts only if
 * it was signed after the situation that it decides had arisen, which the journal dates. That
 * compares the signer's clock with the machine's.
 */
import { recordStore, type AgentContext } from '../../../activities/agent-context.ts';
import { keyId, orderKeys, readTrustedKeys } from '../../../control/signing/key-directory.ts';
import { assert, fail, type QuorumshiftError } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { Signed } from '../../../core/signed-orders.ts';
import type { DecisionOrder } from '../../../schemas/order.ts';
import { readJournal, type JournalLine } from '../../../storage/binding/record/journal.ts';
import type { RecordStore } from '../../../storage/binding/record/record-store.ts';
import {
  isAbout,
  readOrders,
  slackMs,
  type Grant,
  type OrderedReplica,
  type SignedOrder,
  type StartOrders,
} from './grants.ts';

const dayMs = 24 * 60 * 60_000;

export interface Wanted {
  readonly kind: DecisionOrder['kind'];
  /** Null if only a decision about the rollout counts. */
  readonly migrationId: string | null;
  readonly grants: readonly Grant[];
  /** When the situation arose, on the machine's clock. */
  readonly sinceMs: number;
  readonly fits?: (order: DecisionOrder) => boolean;
}

interface Read extends StartOrders, OrderedReplica {
  readonly store: RecordStore;
  readonly journal: readonly JournalLine[];
  readonly nowMs: number;
  readonly maxAgeDays: number;
  /** The keys that may sign orders now. `orders` has only orders with these keys. */
  readonly keys: readonly string[];
  /** The key of an order that was left out. */
  readonly untrustedKey: string | undefined;
}

export class OrderCheck {
  readonly given: Read;

  /** @throws `key.unusable`, `data.corrupt` */
  static async of(
    context: AgentContext,
    request: Signed & { readonly replica: ReplicaName },
  ): Promise<OrderCheck> {
    const { host, signing } = context.config;
    assert(signing?.keyDir !== undefined, 'orders are checked only where keys are configured');
    const store = recordStore(context, request);
    const keys = orderKeys(await readTrustedKeys(signing.keyDir));
    const texts = Object.values(request.signed ?? {});
    const all = readOrders(texts);
    return new OrderCheck({
      host,
      replica: request.replica,
      store,
      journal: await readJournal(store.files, store.directory.journal),
      nowMs: context.now().getTime(),
      maxAgeDays: signing.maxOrderAgeDays,
      keys,
      texts,
      orders: all.filter(({ key }) => keys.includes(key)),
      untrustedKey: all.find(({ key }) => !keys.includes(key))?.key,
    });
  }

  private constructor(given: Read) {
    this.given = given;
  }

  /** The time of the journal's last line that fits; undefined if there is none. */
  lastMs(fits: (line: JournalLine) => boolean): number | undefined {
    const line = this.given.journal.findLast(fits);
    return line === undefined ? undefined : Date.parse(String(line['at']));
  }

  /** Why an order that was signed then does not count; null if it does. */
  ageProblem(atMs: number): string | null {
    const { nowMs, maxAgeDays } = this.given;
    if (atMs > nowMs + slackMs) return `its order is dated ${timeText(atMs)}, so a clock is wrong`;
    return nowMs - atMs > maxAgeDays * dayMs ? `its order is over ${maxAgeDays} days old` : null;
  }

  /** The newest valid decision, or why there is none. */
  decision(wanted: Wanted): SignedOrder<DecisionOrder> | string {
    const { kind, migrationId, grants, sinceMs, fits = () => true } = wanted;
    const { orders, replica } = this.given;
    const [newest] = orders
      .flatMap(({ order, ...rest }) => ('subject' in order ? { order, ...rest } : []))
      .filter(({ order }) => order.kind === kind && fits(order))
      .filter(({ order }) => isAbout(order, { replica, migrationId }, grants))
      .toSorted((a, b) => b.order.atMs - a.order.atMs);
    if (newest === undefined) return this.missing(`signed "${kind}"`);
    if (newest.order.atMs + slackMs < sinceMs) {
      const signed = timeText(newest.order.atMs);
      return `the "${kind}" of ${signed} is older than the state that it would change, of ${timeText(sinceMs)}`;
    }
    return this.ageProblem(newest.order.atMs) ?? newest;
  }

  missing(what: string): string {
    const { untrustedKey: key } = this.given;
    const hint = key === undefined ? '' : `; key ${keyId(key)} is revoked or not trusted here`;
    return `it has no valid ${what} for that${hint}`;
  }

  refusal(action: string, reason: string): QuorumshiftError {
    const { host, replica } = this.given;
    return fail('order.refused', { host, action, replica: replicaText(replica), reason });
  }
}

function timeText(ms: number): string {
  return new Date(ms).toISOString();
}
