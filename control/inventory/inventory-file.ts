/**
 * Reads inventory and policy files, and validates them completely: against their schemas, and for
 * conflicts between clusters and machines. The families expand short URIs.
 */
import { fail, QuorumshiftError, type ErrorCode, messageOf } from '../../core/errors.ts';
import { inventorySchema, type Inventory, type InventoryCluster } from '../../schemas/inventory.ts';
import { readTextFile, unreadableFile, type TextFile } from '../../schemas/parsing/text-file.ts';
import {
  checkYaml,
  problemsText,
  type FileProblem,
  type YamlFile,
} from '../../schemas/parsing/yaml-file.ts';
import { policyFileSchema } from '../../schemas/policy-file.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';
import { expandTemplate, unknownPlaceholder } from '../rollouts/target-template.ts';
import { MachinePlaces } from './overlapping-paths.ts';

export interface DeclaredMember {
  readonly member: string;
  readonly host: string;
  /**
   * The id that the machine's agent must have. If null, any agent that responds under the machine's
   * name is accepted.
   */
  readonly agentId: string | null;
  readonly raftId: string;
  readonly source: InstanceUris;
  /** Names the member's process. Members on one machine that share a process stop together. */
  readonly process: string | null;
}

export interface DeclaredCluster {
  readonly cluster: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly members: readonly DeclaredMember[];
}

/** An inventory with all defaults filled in. Clusters and members are in file order. */
export interface DeclaredInventory {
  readonly version: 1;
  readonly clusters: readonly DeclaredCluster[];
}

export type CheckedInventory =
  | {
      readonly ok: true;
      readonly inventory: DeclaredInventory;
      /** The inventory as written, without defaults. */
      readonly given: Inventory;
    }
  | { readonly ok: false; readonly problems: readonly FileProblem[] };

export type CheckedPolicy =
  | { readonly ok: true; readonly policy: RolloutPolicy }
  | { readonly ok: false; readonly problems: readonly FileProblem[] };

/**
 * Validates the text, and returns the inventory or its problems. It never throws for invalid
 * content.
 */
export function checkInventory(families: FamilyRegistry, text: string): CheckedInventory {
  const checked = checkYaml(text, inventorySchema);
  return checked.ok ? declaredBy(families, checked.value, checked.file) : checked;
}

type Positions = Pick<YamlFile, 'problem' | 'keysAt'>;

/** Makes the checks that follow the schema's, and fills in the defaults. */
export function declaredBy(
  families: FamilyRegistry,
  given: Inventory,
  file: Positions,
): CheckedInventory {
  const reading = new InventoryReading(families, given, file);
  const inventory = reading.inventory();
  if (reading.problems.length > 0) return { ok: false, problems: reading.problems };
  return { ok: true, inventory, given };
}

/**
 * Parses and validates the text of an inventory.
 * @throws `inventory.invalid` naming each problem's line, column and path
 */
export function parseInventory(
  families: FamilyRegistry,
  text: string,
  file: string,
): DeclaredInventory {
  return parseChecked(families, text, file).inventory;
}

function parseChecked(families: FamilyRegistry, text: string, file: string) {
  const checked = checkInventory(families, text);
  if (checked.ok) return checked;
  throw fail('inventory.invalid', { file, problems: problemsText(checked.problems) });
}

/** Reads and validates an inventory file. @throws `inventory.invalid` */
export async function readInventory(
  families: FamilyRegistry,
  path: string,
): Promise<DeclaredInventory> {
  return (await readChecked(families, path)).inventory;
}

/**
 * Reads and validates an inventory file, and returns the inventory both resolved and as written.
 * @throws `inventory.invalid`
 */
export async function readChecked(
  families: FamilyRegistry,
  path: string,
): Promise<Extract<CheckedInventory, { ok: true }>> {
  return parseChecked(families, (await readInventoryText(path)).text, path);
}

/**
 * Reads the file without validating it.
 * @throws `file.unreadable`; `inventory.invalid` if it is not text
 */
export function readInventoryText(path: string): Promise<TextFile> {
  return textOf(path, 'inventory.invalid');
}

/**
 * Validates the text, and returns the policy or its problems. It never throws for invalid content.
 */
export function checkPolicy(families: FamilyRegistry, text: string): CheckedPolicy {
  const checked = checkYaml(text, policyFileSchema);
  if (!checked.ok) return checked;
  const { value: policy, file } = checked;
  const message = targetFault(families, policy);
  if (message !== null) return { ok: false, problems: [file.problem(['target'], message)] };
  return { ok: true, policy };
}

/**
 * Parses and validates the text of a policy.
 * @throws `policy.invalid` naming each problem's line, column and path
 */
export function parsePolicy(families: FamilyRegistry, text: string, file: string): RolloutPolicy {
  const checked = checkPolicy(families, text);
  if (checked.ok) return checked.policy;
  throw fail('policy.invalid', { file, problems: problemsText(checked.problems) });
}

/** Reads and validates a policy file. @throws `policy.invalid` */
export async function readPolicy(families: FamilyRegistry, path: string): Promise<RolloutPolicy> {
  return parsePolicy(families, (await textOf(path, 'policy.invalid')).text, path);
}

async function textOf(
  path: string,
  code: Extract<ErrorCode, 'inventory.invalid' | 'policy.invalid'>,
): Promise<TextFile> {
  try {
    return await readTextFile(path);
  } catch (cause) {
    const unreadable = unreadableFile(path, cause);
    throw unreadable ?? fail(code, { file: path, problems: messageOf(cause) }, { cause });
  }
}

/** What is wrong with the policy's target, whatever the clusters; null when nothing is. */
function targetFault(families: FamilyRegistry, { shape, target }: RolloutPolicy): string | null {
  if (target === null) return null;
  if (shape === 'binary')
    return 'has no meaning for shape "binary", which moves no storage: remove it';
  const unknown = unknownPlaceholder(target);
  if (unknown !== null) {
    return `has the unknown placeholder "${unknown}": use {cluster}, {member}, {host} or {path}`;
  }
  const names = { cluster: 'c', member: 'm', host: 'h', path: '/p' };
  return faultOf(() => expandTemplate(families, target, names));
}

/**
 * Runs `work`, and returns the message of the error that the families raise; null if it succeeds.
 */
function faultOf(work: () => unknown): string | null {
  try {
    work();
    return null;
  } catch (error) {
    if (error instanceof QuorumshiftError) return error.message;
    throw error;
  }
}

class InventoryReading {
  readonly problems: FileProblem[] = [];
  readonly #families: FamilyRegistry;
  readonly #declared: Inventory;
  readonly #file: Positions;
  readonly #places: MachinePlaces;

  constructor(families: FamilyRegistry, declared: Inventory, file: Positions) {
    this.#families = families;
    this.#declared = declared;
    this.#file = file;
    this.#places = new MachinePlaces(families);
  }

  inventory(): DeclaredInventory {
    const clusters: DeclaredCluster[] = [];
    for (const [cluster, given] of this.#inOrder(['clusters'], this.#declared.clusters)) {
      clusters.push({
        cluster,
        labels: given.labels,
        members: this.#members(cluster, given),
      });
    }
    return { version: 1, clusters };
  }

  #members(cluster: string, given: InventoryCluster): DeclaredMember[] {
    const ofRaftId = new Map<string, string>();
    const members: DeclaredMember[] = [];
    const path = ['clusters', cluster, 'members'];
    for (const [member, { host, source, raftId = member, process = null }] of this.#inOrder(
      path,
      given.members,
    )) {
      const other = ofRaftId.get(raftId);
      if (other !== undefined) {
        this.#refuse([...path, member], `"${other}" has the raftId "${raftId}" too`);
      }
      ofRaftId.set(raftId, member);
      const agentId = this.#agentOf(host, [...path, member, 'host']);
      const uris = this.#source(source, [...path, member, 'source']);
      if (uris === null) continue;
      this.#take(host, { cluster, member, uris }, [...path, member, 'source']);
      members.push({ member, host, agentId, raftId, source: uris, process });
    }
    return members;
  }

  /**
   * Returns the machine's declared agent id, or null. Listing machines is optional. Once some are
   * listed, an unlisted machine is refused as a typo.
   */
  #agentOf(host: string, path: readonly string[]): string | null {
    const { machines } = this.#declared;
    const machine = Object.hasOwn(machines, host) ? machines[host] : undefined;
    if (machine === undefined && Object.keys(machines).length > 0) {
      this.#refuse(path, `"${host}" is not listed in "machines": add it there`);
    }
    return machine?.agentId ?? null;
  }

  #source(source: string | InstanceUris, path: readonly string[]): InstanceUris | null {
    let uris: InstanceUris | null = null;
    const fault = faultOf(() => {
      uris = requestedUris(this.#families, source);
    });
    if (fault !== null) this.#refuse(path, fault);
    return fault === null ? uris : null;
  }

  #take(
    host: string,
    { cluster, member, uris }: { cluster: string; member: string; uris: InstanceUris },
    path: readonly string[],
  ): void {
    const taken = this.#places.take({ host, uris, owner: `${cluster}/${member}` });
    if (taken === null) return;
    this.#refuse(
      path,
      `machine "${host}" has ${taken.owner} at ${taken.place}, and two replicas cannot share a path`,
    );
  }

  /**
   * Yields the record's entries in file order. A name that JavaScript objects cannot hold is
   * refused rather than lost.
   */
  *#inOrder<Value>(
    path: readonly string[],
    record: Readonly<Record<string, Value>>,
  ): Generator<readonly [string, Value]> {
    for (const name of this.#file.keysAt(path)) {
      const value = Object.hasOwn(record, name) ? record[name] : undefined;
      if (value === undefined) this.#refuse([...path, name], 'this name cannot be used');
      else yield [name, value];
    }
  }

  #refuse(path: readonly string[], message: string): void {
    this.problems.push(this.#file.problem(path, message));
  }
}
