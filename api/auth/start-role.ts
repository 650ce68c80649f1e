/**
 * Decides which role a start needs (AUTH-1). Pure. Every field of a start's body has a row here, so
 * a new field does not compile until it is classified.
 */
import type { StartMigration } from '../../schemas/http/migration.ts';
import type { StartCluster, StartFleet } from '../../schemas/http/rollout.ts';
import { defaultMaxLagEntries, type RolloutPolicy } from '../../schemas/rollout-policy.ts';

export type Start =
  | { readonly kind: 'migration'; readonly body: StartMigration }
  | { readonly kind: 'cluster'; readonly body: StartCluster }
  | { readonly kind: 'fleet'; readonly body: StartFleet };

export type StartRole = { readonly role: 'operate' } | ({ readonly role: 'approve' } & Privilege);

interface Privilege {
  /** The field and its value, such as `policy.approval "none"`. */
  readonly setting: string;
  readonly effect: 'approves' | 'overrides';
}

type Rule<Value> = (value: Value, path: string) => Privilege | null;

/**
 * A field that holds an object needs rules of its own, so that the compiler also notices a new
 * field inside that object.
 */
type Rules<Body> = { readonly [Field in keyof Body]-?: Rule<Exclude<Body[Field], undefined>> };

type Scalar = string | number | boolean | null;

/** The rule for a field that says what to migrate, when or how fast. Every check still applies. */
const ordinary: Rule<Scalar | readonly Scalar[]> = () => null;

/**
 * The rule for a field that takes effect only once an approver, who sees the policy, has approved.
 */
const afterApproval: Rule<Scalar> = () => null;

/** The rule for a field that names storage, clusters, gates or times, and contains no setting. */
const address: Rule<unknown> = () => null;

function privileged<Value>(
  effect: Privilege['effect'],
  applies: (value: Value) => boolean,
): Rule<Value> {
  return (value, path) =>
    applies(value) ? { setting: `${path} ${JSON.stringify(value)}`, effect } : null;
}

function fields<Body extends object>(rules: Rules<Body>): Rule<Body> {
  return (body, path) => {
    for (const [field, value] of Object.entries(body)) {
      const rule = rules[field as keyof Body] as Rule<unknown>;
      const found = rule(value, path === '' ? field : `${path}.${field}`);
      if (found !== null) return found;
    }
    return null;
  };
}

const overridesIfSet = privileged<boolean>('overrides', (isSet) => isSet);
const overridesIfAny = privileged<readonly string[]>('overrides', (names) => names.length > 0);

const replicaPolicy: Rules<RolloutPolicy['replica']> = {
  probeEverySeconds: afterApproval,
  probeFailures: afterApproval,
  validateEverySeconds: afterApproval,
  proofMaxAgeSeconds: afterApproval,
  appendP99Ms: afterApproval,
  deleteSource: afterApproval,
  bytesPerSecond: ordinary,
  rescueAfterSeconds: ordinary,
};

const migration = fields<StartMigration>({
  migrationId: ordinary,
  replica: address,
  host: ordinary,
  agentId: ordinary,
  source: address,
  target: address,
  // Only a cutover waits for an approval, and the upgrade of a program has none.
  mode: privileged('approves', (mode) => mode === 'binary'),
  // The node stops before the approval, whatever the state of its group.
  standalone: privileged('overrides', (standalone) => standalone !== null),
  reason: ordinary,
  gates: address,
  safeguards: fields<NonNullable<StartMigration['safeguards']>>({
    rescue: ordinary,
    undoFailedStart: afterApproval,
    smallGroup: overridesIfSet,
  }),
  policy: fields<StartMigration['policy']>({
    ...replicaPolicy,
    approval: privileged('approves', (approval) => approval !== 'manual'),
    soakSeconds: afterApproval,
    finalize: afterApproval,
    compact: ordinary,
    allow: overridesIfAny,
  }),
});

/** @param awaited the kinds of approval under which every member waits for an approval */
function rolloutPolicy(awaited: readonly RolloutPolicy['approval'][]): Rule<RolloutPolicy> {
  return fields<RolloutPolicy>({
    // A rollout waits for its approval before it stops a member for an upgrade.
    shape: afterApproval,
    target: address,
    compact: ordinary,
    minReclaimable: ordinary,
    order: ordinary,
    waves: address,
    concurrency: fields<RolloutPolicy['concurrency']>({
      perMachine: ordinary,
      clusters: ordinary,
      soaking: ordinary,
    }),
    failureBudget: ordinary,
    windows: address,
    atWindowEnd: ordinary,
    rescue: ordinary,
    soakSeconds: afterApproval,
    approval: privileged('approves', (approval) => !awaited.includes(approval)),
    finalize: afterApproval,
    gates: address,
    onFailure: ordinary,
    maxLagEntries: privileged('overrides', (entries) => entries > defaultMaxLagEntries),
    stopLeader: overridesIfSet,
    allow: overridesIfAny,
    undoFailedStart: afterApproval,
    smallGroup: overridesIfSet,
    continuesSingles: privileged('approves', (isSet) => isSet),
    skipBlockedAfterSeconds: ordinary,
    skipReplacedAfterSeconds: privileged('overrides', () => true),
    deadlineSeconds: ordinary,
    replica: fields<RolloutPolicy['replica']>(replicaPolicy),
  });
}

const cluster = fields<StartCluster>({
  cluster: ordinary,
  rolloutId: ordinary,
  policy: rolloutPolicy(['per-cluster', 'per-wave']),
  reason: ordinary,
});

const fleet = fields<StartFleet>({
  fleet: ordinary,
  rolloutId: ordinary,
  // With `per-wave`, the start approves the first wave.
  policy: rolloutPolicy(['per-cluster']),
  selection: fields<StartFleet['selection']>({ clusters: ordinary, labels: address }),
  reason: ordinary,
});

/** @param start the start's body as parsed by its schema, with the defaults */
export function roleToStart(start: Start): StartRole {
  const privilege = privilegeOf(start);
  return privilege === null ? { role: 'operate' } : { role: 'approve', ...privilege };
}

function privilegeOf({ kind, body }: Start): Privilege | null {
  if (kind === 'migration') return migration(body, '');
  return kind === 'cluster' ? cluster(body, '') : fleet(body, '');
}
