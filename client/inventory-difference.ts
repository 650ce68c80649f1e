/**
 * Compares the inventory with what the agents report of their machines. Nothing is guessed: members
 * that cannot be compared are reported as such.
 */
import { resolve } from 'node:path';

import type { HostedReplica } from '../activities/contract.ts';
import type { DeclaredInventory, DeclaredMember } from '../control/inventory/inventory-file.ts';
import { replicaText } from '../core/ids.ts';
import type { FamilyRegistry } from '../storage/family-registry.ts';
import { parseUri, withoutOptions } from '../storage/uris/instance-uris.ts';
import type { Asked } from '../workflows/questions/read-machines.ts';

export interface InventoryDifference {
  readonly kind:
    /** Its primary is stored at a different location than the declared source. */
    | 'elsewhere'
    /** Another machine has it. */
    | 'other-machine'
    /** A machine has it, but the inventory does not. */
    | 'undeclared'
    /** Its record cannot be read. */
    | 'unreadable'
    /** Its machine has no record: it was never migrated, nor served by a storage host. */
    | 'no-record'
    /** Its machine did not answer. */
    | 'unknown';
  readonly replica: string;
  readonly host: string;
  readonly declared: string | null;
  readonly reported: string | null;
  /** The current phase, if a migration owns the replica. */
  readonly phase: string | null;
  readonly note: string;
}

/** Kinds that contradict the inventory; the others only leave it unconfirmed. */
const contradictions: readonly InventoryDifference['kind'][] = [
  'elsewhere',
  'other-machine',
  'undeclared',
  'unreadable',
];

export function contradicts({ kind }: InventoryDifference): boolean {
  return contradictions.includes(kind);
}

/** Compares the members of `inventory`, and also the machines in `asked` that it does not name. */
export function inventoryDifferences(
  families: FamilyRegistry,
  inventory: DeclaredInventory,
  asked: readonly Asked<readonly HostedReplica[]>[],
): InventoryDifference[] {
  const declared = new Map<string, DeclaredMember>();
  for (const { cluster, members } of inventory.clusters) {
    for (const member of members) declared.set(`${cluster}/${member.member}`, member);
  }
  return new Comparison(families, declared, asked).differences();
}

class Comparison {
  readonly #families: FamilyRegistry;
  readonly #declared: ReadonlyMap<string, DeclaredMember>;
  /** The problem of each machine that did not respond. */
  readonly #problems = new Map<string, string>();
  /** What the machines have reported, by machine, then replica. */
  readonly #reported = new Map<string, Map<string, HostedReplica>>();
  /** For each replica, the machines that have it. */
  readonly #hosts = new Map<string, string[]>();

  constructor(
    families: FamilyRegistry,
    declared: ReadonlyMap<string, DeclaredMember>,
    asked: readonly Asked<readonly HostedReplica[]>[],
  ) {
    this.#families = families;
    this.#declared = declared;
    for (const { host, answer, problem } of asked) {
      if (answer === null) {
        this.#problems.set(host, problem);
        continue;
      }
      const replicas = new Map(answer.map((hosted) => [replicaText(hosted.replica), hosted]));
      this.#reported.set(host, replicas);
      for (const replica of replicas.keys()) {
        this.#hosts.set(replica, [...(this.#hosts.get(replica) ?? []), host]);
      }
    }
  }

  differences(): InventoryDifference[] {
    const ofDeclared = [...this.#declared].flatMap(([replica, member]) =>
      this.#ofMember(replica, member),
    );
    return [...ofDeclared, ...this.#undeclared()];
  }

  #ofMember(replica: string, { host, source }: DeclaredMember): InventoryDifference[] {
    const base = { replica, host, declared: source.log, reported: null, phase: null };
    const hosts = this.#hosts.get(replica) ?? [];
    const elsewhere = hosts.flatMap((other): InventoryDifference[] => {
      const hosted = other === host ? undefined : this.#reported.get(other)?.get(replica);
      if (hosted?.primary == null) return [];
      const note = `it is declared on ${host}, but ${other} has it too`;
      const { log: reported } = hosted.primary;
      return [{ ...base, kind: 'other-machine', host: other, reported, phase: hosted.phase, note }];
    });
    const here = this.#reported.get(host);
    if (here === undefined) {
      const note = this.#problems.get(host) ?? 'its machine was not asked';
      return [{ ...base, kind: 'unknown', note }, ...elsewhere];
    }
    const hosted = here.get(replica);
    return [...this.#ofHosted(base, hosted), ...elsewhere];
  }

  #ofHosted(
    base: Omit<InventoryDifference, 'kind' | 'note'>,
    hosted: HostedReplica | undefined,
  ): InventoryDifference[] {
    if (hosted?.problem != null) return [{ ...base, kind: 'unreadable', note: hosted.problem }];
    if (hosted?.primary == null) {
      const note =
        'its machine has no record of it, so it was never migrated or served by a storage host';
      return [{ ...base, kind: 'no-record', note }];
    }
    const { log: reported } = hosted.primary;
    if (base.declared !== null && samePlace(this.#families, base.declared, reported)) return [];
    const { phase } = hosted;
    const note = phase === null || phase === 'ended' ? 'it is stored there' : `it is in "${phase}"`;
    return [{ ...base, kind: 'elsewhere', reported, phase, note }];
  }

  #undeclared(): InventoryDifference[] {
    const found: InventoryDifference[] = [];
    for (const [host, replicas] of this.#reported) {
      for (const [replica, { primary, phase, problem }] of replicas) {
        if (this.#declared.has(replica)) continue;
        const reported = primary?.log ?? null;
        const note = problem ?? 'it is not in the inventory';
        found.push({ kind: 'undeclared', replica, host, declared: null, reported, phase, note });
      }
    }
    return found;
  }
}

/**
 * Whether family and path are equal. For families without paths, the URIs are compared as written.
 */
export function samePlace({ families }: FamilyRegistry, a: string, b: string): boolean {
  const [left, right] = [parseUri(withoutOptions(a)), parseUri(withoutOptions(b))];
  const family = ({ scheme }: { readonly scheme: string }) =>
    families.find(({ schemes }) => schemes.includes(scheme)) ?? scheme;
  if (family(left) !== family(right)) return false;
  if (!left.parameter.startsWith('/')) return left.parameter === right.parameter;
  return resolve(left.parameter) === resolve(right.parameter);
}
