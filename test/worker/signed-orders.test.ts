/** An agent that enforces signed orders, with real steps on real files and a clock of its own. */
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { describe, expect, onTestFinished, test } from 'vitest';

import { recordStore } from '../../activities/agent-context.ts';
import type { BindingView, HostActivities } from '../../activities/contract.ts';
import { createHostActivities } from '../../activities/create-activities.ts';
import {
  createAnswerActivities,
  type ChallengedAnswer,
} from '../../activities/members/signed-answers.ts';
import { migrationInput } from '../../client/migration-request.ts';
import { clusterRollout, type RolloutPolicyRequest } from '../../client/rollout-request.ts';
import { appendKeys, createSigningKey } from '../../control/signing/key-directory.ts';
import { ClusterTree } from '../../control/signing/membership.ts';
import { OrderSigner, type Decided } from '../../control/signing/order-signer.ts';
import { contractVersion, scheduledRolloutId } from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import { memberInput } from '../../core/migration/member-input.ts';
import { isStepPhase, type Phase } from '../../core/phases.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { agentContext } from '../../worker/agent/configured-agent.ts';
import { readAccepted } from '../../worker/agent/orders/accepted-orders.ts';
import { migrationGrants, readOrders } from '../../worker/agent/orders/grants.ts';
import {
  guardedControlActivities,
  guardedHostActivities,
} from '../../worker/agent/orders/guarded-activities.ts';

const replica = { cluster: 'kv', member: 'n1' };
const minuteMs = 60_000;
const refused = (reason: string) => ({
  type: 'order.refused',
  message: expect.stringContaining(reason),
});

function call<Answer>(activity: (request: never) => Promise<Answer>, request: object) {
  const environment = new MockActivityEnvironment({}, { logger: new DefaultLogger('ERROR') });
  return environment.run(() => activity(request as never)) as Promise<Answer>;
}

async function machine() {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-orders-'));
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  const [keyDir, operatorDir] = [join(root, 'keys'), join(root, 'operator')];
  const operatorKey = {
    role: 'orders',
    name: 'ann',
    key: await createSigningKey(operatorDir),
  } as const;
  const ownKey = { role: 'machine', name: 'm1', key: await createSigningKey(keyDir) } as const;
  await appendKeys(
    keyDir,
    [operatorKey, ownKey].map((key) => ({ ...key, isRevoked: false })),
  );
  const [source, target] = [`local://${root}/a`, `rocksdb://${root}/b`];
  await mkdir(join(root, 'a'));
  const families = defaultFamilies();
  const instance = await families.open(families.expand(source), 'create', { files: nodeFileLayer });
  await instance.apply({ meta: { term: 3n, votedFor: Buffer.from('127.0.0.1:8100:0') } });
  await instance.close();

  const clock = { ms: Date.now() };
  const nothing = { exec: ['true'] };
  const indexes = { commitIndex: '1', appliedIndex: '1', lastIndex: '1' };
  const raft = { role: 'follower', term: '1', leader: null, members: [], changePending: false };
  const status = { exec: ['echo', JSON.stringify({ ...raft, ...indexes })] };
  const config = agentConfigSchema.parse({
    host: 'm1',
    stateDir: join(root, 'state'),
    roots: [root],
    hostAdminSocket: join(root, 'no-host.sock'),
    reserveBytes: 0,
    mayNotLook: 'pass-over',
    hooks: { probe: { exec: ['test', '!', '-e', join(root, 'broken')] } },
    clusters: { kv: { adapter: { kind: 'exec', status, transferLeadership: nothing } } },
    signing: { keyDir },
  });
  const context = { ...(await agentContext(config, quiet)), now: () => new Date(clock.ms) };
  const [steps, control] = [guardedHostActivities(context), guardedControlActivities(context)];
  const addressee = { contractVersion, agentId: context.agentId, replica };
  const signerOf = (dir: string) =>
    new OrderSigner({ keyDir: dir, by: 'ann', nowMs: () => clock.ms });
  const signer = signerOf(operatorDir);
  const view = () => call((request) => control.readBinding(request), addressee);

  const own = async (input: MigrationInput, signed: SignedOrders, on: HostActivities = steps) => {
    const lease = (await view())?.lease ?? 0;
    const terms = { inputDigest: inputDigest(input), claim: `c${lease}`, expectedLease: lease };
    return call((request) => on.own(request), { ...addressee, input, signed, ...terms });
  };
  /** Calls an activity for the open migration, as its workflow would. */
  const send = async (name: keyof HostActivities, more: object = {}) => {
    const { migrationId, lease, step, proof } = (await view()) as BindingView;
    const request = { ...addressee, migrationId, lease, step: step + 1, by: 'eve', reason: '' };
    await call<unknown>(steps[name], { ...request, ...(proof && { approved: proof }), ...more });
    return (await view()) as BindingView;
  };
  return {
    ...{ root, keyDir, clock, context, control, addressee, signer, signerOf, own, send },
    revoke: (key: 'operator' | 'own') =>
      appendKeys(keyDir, [{ ...(key === 'own' ? ownKey : operatorKey), isRevoked: true }]),
    input: (policy: Partial<MigrationInput['policy']> = {}, migrationId = 'one') =>
      migrationInput({ replica, host: 'm1', source, target, policy, migrationId }, 'ann'),
    start: async (input: MigrationInput) => own(input, await signer.migration(inputDigest(input))),
    rollout(policy: RolloutPolicyRequest = {}, cluster = 'kv'): ClusterRollout {
      const members = ['1', '2'].map((n) => ({ member: `n${n}`, host: `m${n}`, source }));
      const all = { target, soakSeconds: 0, ...policy };
      return clusterRollout({ cluster, members, policy: all, rolloutId: 'r' }, 'ann');
    },
    decide: async (kind: Decided['kind'], more: Partial<Decided> = {}) => ({
      signed: await signer.decision({ kind, subject: 'replica/kv/n1', id: 'one', ...more }),
    }),
    /** Runs the steps up to this phase, without sending any order. */
    async runTo(until: Phase): Promise<BindingView> {
      let now = (await view()) as BindingView;
      while (now.phase !== until && now.phase !== null && isStepPhase(now.phase)) {
        now = await send(now.phase);
      }
      expect(now.phase).toBe(until);
      return now;
    },
  };
}

function inputOf(rollout: ClusterRollout, migrationId: string, position = 0): MigrationInput {
  const spec = rollout.members[position];
  if (spec === undefined) throw new Error('no such member');
  return memberInput({ rollout, spec, step: 'storage', migrationId });
}

describe('a single migration [OPS-8]', () => {
  test('an agent starts a migration only with a recent order for exactly that input, from a trusted key', async () => {
    const m = await machine();
    const input = m.input();
    const signed = await m.signer.migration(inputDigest(input));
    const none = refused('no valid signed start');
    await expect(m.own(input, {})).rejects.toMatchObject(none);
    for (const other of [
      m.input({ deleteSource: true }),
      m.input({}, 'two'),
      { ...input, replica: { cluster: 'kv', member: 'n2' } },
    ]) {
      await expect(m.own(other, signed)).rejects.toMatchObject(none);
      const [text = ''] = Object.values(signed);
      const altered = text.replace(inputDigest(input), inputDigest(other));
      await expect(m.own(other, { altered })).rejects.toMatchObject(none);
    }
    await expect(m.start({ ...input, host: 'm2' })).rejects.toMatchObject(refused('machine m2'));
    const byMachine = await m.signerOf(m.keyDir).migration(inputDigest(input));
    await expect(m.own(input, byMachine)).rejects.toMatchObject(refused('not trusted here'));
    m.clock.ms += 31 * 24 * 60 * minuteMs;
    await expect(m.own(input, signed)).rejects.toMatchObject(refused('over 30 days old'));
    expect(await m.start(input)).toMatchObject({ kind: 'owned' });
    // A new workflow continues it from the record.
    expect(await m.own(input, {})).toMatchObject({ kind: 'owned', view: { lease: 2 } });
  });

  test('an agent cuts over, rolls back or finalizes only with a matching, current signed order', async () => {
    const m = await machine();
    await m.start(m.input({ approval: 'manual', deleteSource: true }));
    const { proof } = await m.runTo('swap');
    if (proof === null) throw new Error('it has no proof');
    const early = await m.decide('finalize');
    await expect(m.send('finalize', early)).rejects.toMatchObject({ type: 'record.superseded' });
    const otherProof = await m.decide('approve', { proof: { ...proof, generation: 9 } });
    for (const order of [{}, early, otherProof, await m.decide('approve', { proof, id: 'two' })]) {
      await expect(m.send('swap', order)).rejects.toMatchObject(refused('"approve"'));
    }
    m.clock.ms += minuteMs;
    await m.send('swap', await m.decide('approve', { proof }));
    await m.runTo('soak');
    await expect(m.send('finalize')).rejects.toMatchObject(refused('"finalize"'));
    await expect(m.send('finalize', early)).rejects.toMatchObject(refused('is older than'));
    await expect(m.send('decideRollback')).rejects.toMatchObject(refused('"rollback"'));
    const loss = { loss: 'source-lost' };
    await expect(m.send('decideAccept', loss)).rejects.toMatchObject(refused('"accept"'));

    const rollback = await m.decide('rollback');
    await m.send('decideRollback', rollback);
    await expect(m.send('decideForward')).rejects.toMatchObject(refused('"cancel-rollback"'));
    m.clock.ms += minuteMs;
    await m.send('decideForward', await m.decide('cancel-rollback'));
    await m.runTo('soak');
    await expect(m.send('decideRollback', rollback)).rejects.toMatchObject(refused('older than'));
    expect(await m.send('finalize', await m.decide('finalize'))).toMatchObject({ phase: 'ended' });
  });

  test('without an order, an agent refuses to finalize during the soak, and rolls back only after a failed probe', async () => {
    const m = await machine();
    await m.start(
      m.input({ approval: 'none', finalize: 'auto', soakSeconds: 600, probeFailures: 1 }),
    );
    await m.runTo('soak');
    await expect(m.send('finalize')).rejects.toMatchObject(refused('"finalize"'));
    await m.send('checkSoak');
    await expect(m.send('decideRollback')).rejects.toMatchObject(refused('"rollback"'));
    await writeFile(join(m.root, 'broken'), '');
    await m.send('checkSoak');
    expect(await m.send('decideRollback')).toMatchObject({ rollingBack: true });
  });

  test.each(['auto', 'manual'] as const)(
    'after the soak, an agent finalizes without an order only under an automatic policy (%s)',
    async (finalize) => {
      const m = await machine();
      await m.start(m.input({ approval: 'none', finalize, soakSeconds: 3_600 }));
      await m.runTo('soak');
      m.clock.ms += 30 * minuteMs;
      await expect(m.send('finalize')).rejects.toMatchObject(refused('"finalize"'));
      m.clock.ms += 30 * minuteMs;
      const sent = m.send('finalize');
      if (finalize === 'auto') expect(await sent).toMatchObject({ phase: 'ended' });
      else await expect(sent).rejects.toMatchObject(refused('"finalize"'));
    },
  );

  test('a migration with a soak gate may roll back without an order, unless probeFailures is null', async () => {
    for (const probeFailures of [3, null]) {
      const m = await machine();
      const input = m.input({ approval: 'none', probeFailures });
      await m.own(input, await m.signer.migration(inputDigest(input), true));
      await m.runTo('soak');
      expect(await m.send('decideRollback').then(Boolean, () => false)).toBe(probeFailures === 3);
    }
  });

  test('after the signing key is revoked, an agent refuses the cutover but allows a rollback', async () => {
    const m = await machine();
    await m.start(m.input({ approval: 'none' }));
    await m.revoke('operator');
    await m.runTo('swap');
    await expect(m.send('swap')).rejects.toMatchObject(refused('"approve"'));
    await m.send('decideRollback');
    await m.runTo('ended');
  });

  test('a migration that began before signing was enforced finishes without orders', async () => {
    const m = await machine();
    await m.own(m.input({ approval: 'manual' }), {}, createHostActivities(m.context));
    await m.runTo('soak');
    expect(await m.send('finalize')).toMatchObject({ phase: 'ended' });
  });

  test('an agent rejects a fractional step number, a future lease and a replica named ".."', async () => {
    const m = await machine();
    const pause = { ...m.addressee, paused: true, bytesPerSecond: null };
    await m.start(m.input());
    await expect(m.send('stop', { step: 1.5 })).rejects.toMatchObject({ type: 'usage.invalid' });
    const future = call((sent) => m.control.setControl(sent), {
      ...pause,
      order: { lease: 9, version: 0 },
    });
    await expect(future).rejects.toMatchObject({ type: 'record.superseded' });
    await call((sent) => m.control.setControl(sent), { ...pause, order: { lease: 1, version: 0 } });
    const outside = { ...m.addressee, replica: { cluster: '..', member: '..' } };
    await expect(call((sent) => m.control.readBinding(sent), outside)).rejects.toMatchObject({
      type: 'usage.invalid',
    });
  });
});

describe('the member of a rollout [OPS-8]', () => {
  const ofCluster = { subject: 'cluster/kv', id: 'r' };

  test('a rollout’s start order covers a retry after a failure, but not after an operator’s rollback', async () => {
    const m = await machine();
    const rollout = m.rollout({ approval: 'per-cluster' });
    const signed = await m.signer.cluster(rollout);
    const transfer = (to: string, orders = signed) =>
      call((sent) => m.control.transferLeadership(sent), {
        ...m.addressee,
        to,
        rolloutId: 'r',
        signed: orders,
      });
    await expect(transfer('n2', {})).rejects.toMatchObject(refused('no valid signed start'));
    await expect(transfer('n9')).rejects.toMatchObject(refused('not a member'));
    await transfer('n2');
    const ofOtherMachine = { ...inputOf(rollout, 'r-s1', 1), host: 'm1' };
    for (const input of [ofOtherMachine, inputOf(rollout, 'other-s1')]) {
      await expect(m.own(input, signed)).rejects.toMatchObject(refused('no valid signed start'));
    }
    await m.own(inputOf(rollout, 'r-s1'), signed);
    await m.send('decideRollback');
    await m.runTo('ended');

    await m.own(inputOf(rollout, 'r-s2'), signed);
    await m.runTo('swap');
    await expect(m.send('swap', { signed })).rejects.toMatchObject(refused('"approve"'));
    await m.send('swap', await m.decide('approve', ofCluster));
    await m.runTo('soak');
    const ofOther = await m.decide('rollback', { ...ofCluster, member: 'n2' });
    await expect(m.send('decideRollback', ofOther)).rejects.toMatchObject(refused('"rollback"'));
    const before = await m.decide('resume', ofCluster);
    m.clock.ms += 1;
    await m.send('decideRollback', await m.decide('rollback', ofCluster));
    await m.runTo('ended');
    const third = inputOf(rollout, 'r-s3');
    const again = m.own(third, { ...signed, ...before.signed });
    await expect(again).rejects.toMatchObject(refused('an operator has rolled r-s2 back'));
    await expect(transfer('n2')).rejects.toMatchObject(refused('an operator has rolled'));
    m.clock.ms += 1;
    const resumed = { ...signed, ...(await m.decide('resume', ofCluster)).signed };
    expect(await m.own(third, resumed)).toMatchObject({ kind: 'owned' });
  });

  test('under a deadline, a member may roll back without an order just after its probe, but not later', async () => {
    const m = await machine();
    const rollout = m.rollout({ deadlineSeconds: 3600 });
    await m.own(inputOf(rollout, 'r-s1'), await m.signer.cluster(rollout));
    await m.runTo('soak');
    m.clock.ms += 2 * minuteMs;
    await expect(m.send('decideRollback')).rejects.toMatchObject(refused('"rollback"'));
    m.clock.ms -= 2 * minuteMs;
    expect(await m.send('decideRollback')).toMatchObject({ rollingBack: true });
  });

  test('a member added to a fleet’s cluster accepts the fleet’s finalize, but not its wave approval', async () => {
    const m = await machine();
    const rollout = m.rollout({ approval: 'per-wave', finalize: 'manual' });
    const before = [{ ...rollout, members: rollout.members.slice(1) }];
    const signed = {
      ...(await m.signer.fleet({ fleet: 'f', rolloutId: 'r' }, before)),
      members: new ClusterTree(before).membershipOf('kv'),
      ...(await m.signer.cluster(rollout)),
    };
    const ofFleet = { subject: 'fleet/f', id: 'r' };
    await m.own(inputOf(rollout, 'r-s1'), signed);
    await m.runTo('swap');
    const wave = await m.decide('approve', { ...ofFleet, wave: 0 });
    await expect(m.send('swap', wave)).rejects.toMatchObject(refused('"approve"'));
    await m.send('swap', await m.decide('approve', ofCluster));
    await m.runTo('soak');
    const ofOther = await m.decide('finalize', { ...ofFleet, subject: 'fleet/g' });
    await expect(m.send('finalize', ofOther)).rejects.toMatchObject(refused('"finalize"'));
    const final = await m.decide('finalize', ofFleet);
    expect(await m.send('finalize', final)).toMatchObject({ phase: 'ended' });
  });

  test('a signed start cannot migrate a member twice, or after a later migration has started', async () => {
    const m = await machine();
    const rollout = m.rollout({ finalize: 'per-cluster' });
    const unused = { ...rollout, rolloutId: 'old' };
    const old = await m.signer.cluster(unused);
    m.clock.ms += minuteMs;
    const signed = await m.signer.cluster(rollout);
    await m.own(inputOf(rollout, 'r-s1'), signed);
    await m.runTo('soak');
    await m.send('finalize');
    const second = m.own(inputOf(rollout, 'r-s2'), signed);
    await expect(second).rejects.toMatchObject(refused('already migrated'));
    const late = m.own(inputOf(unused, 'old-s1'), old);
    await expect(late).rejects.toMatchObject(refused('another migration of it has started'));
  });

  test('an agent starts a scheduled fleet’s member only once the run is due and its wave is approved', async () => {
    const m = await machine();
    const policy = { approval: 'per-wave', waves: [{ clusters: 1 }, { clusters: 2 }] } as const;
    const rollout = m.rollout({ ...policy, waves: [...policy.waves] });
    const clusters = [{ ...rollout, cluster: 'first' }, rollout];
    const start = await m.signer.fleet({ fleet: 'f', rolloutId: null }, clusters);
    const signed = { ...start, members: new ClusterTree(clusters).membershipOf('kv') };
    const id = scheduledRolloutId(new Date(m.clock.ms + 10 * minuteMs));
    const approved = async (wave: number) => ({
      ...signed,
      ...(await m.decide('approve', { subject: 'fleet/f', id, wave })).signed,
    });
    const input = inputOf(rollout, `${id}-s1`);
    const early = await approved(1);
    await expect(m.own(input, early)).rejects.toMatchObject(refused('is dated'));
    m.clock.ms += 10 * minuteMs;
    await expect(m.own(input, early)).rejects.toMatchObject(refused('is older than'));
    await expect(m.own(input, await approved(0))).rejects.toMatchObject(refused('"approve"'));
    expect(await m.own(input, await approved(1))).toMatchObject({ kind: 'owned' });
  });
});

test('signed orders stored in file format 1 still authorize their migration', async () => {
  const store = recordStore((await machine()).context, { replica });
  await mkdir(join(store.directory.root, 'orders'), { recursive: true });
  await copyFile('test/golden/orders-1.json', join(store.directory.root, 'orders', 'r-s1.json'));
  const { start: texts = [], decisions = {} } = (await readAccepted(store, 'r-s1')) ?? {};
  const digest = 'fdfd1b19f18ae49cec5783f6d491a600cffea8ed73b797c57639ed331ddce24f';
  const meant = { host: 'm1', replica, migrationId: 'r-s1', inputDigest: digest };
  const grants = migrationGrants({ orders: readOrders(texts), texts }, meant);
  expect(grants).toMatchObject([{ by: 'ann', rollout: { fleet: 'f', wave: 1 } }]);
  expect(readOrders(Object.values(decisions))).toMatchObject([{ order: { kind: 'approve' } }]);
});

test('a signed health answer is valid only for its machine, replica and challenge [OPS-9]', async () => {
  const m = await machine();
  const verifyAnswer = (given: ChallengedAnswer) =>
    createAnswerActivities(m.keyDir).verifyAnswer(given);
  const answer = await call((sent) => m.control.readMember(sent), {
    ...m.addressee,
    challenge: 'now',
  });
  const given = { host: 'm1', replica, challenge: 'now', answer };
  expect(await verifyAnswer(given)).toBeNull();
  for (const other of [
    { host: 'm3' },
    { challenge: 'later' },
    { replica: { cluster: 'kv', member: 'n2' } },
    { answer: { ...answer, raft: null } },
  ]) {
    expect(await verifyAnswer({ ...given, ...other })).toContain('invalid signature');
  }
  const unsigned = await call((sent) => m.control.readMember(sent), m.addressee);
  expect(await verifyAnswer({ ...given, answer: unsigned })).toContain('is not signed');
  expect(await createAnswerActivities(undefined).verifyAnswer(given)).toContain('--key-dir');
  await m.revoke('own');
  expect(await verifyAnswer(given)).toContain('revoked or not enrolled');
});
