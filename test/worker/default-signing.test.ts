/** What an agent does if its configuration says nothing about orders: alone, and beside `dev`. */
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { expect, onTestFinished, test } from 'vitest';

import { recordStore } from '../../activities/agent-context.ts';
import { migrationInput } from '../../client/migration-request.ts';
import { signingChecks } from '../../client/temporal/signing-checks.ts';
import { readTrustedKeys } from '../../control/signing/key-directory.ts';
import { OrderSigner } from '../../control/signing/order-signer.ts';
import { contractVersion } from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import { agentConfigSchema, type AgentConfig } from '../../schemas/agent-config.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { agentContext } from '../../worker/agent/configured-agent.ts';
import {
  guardedControlActivities,
  guardedHostActivities,
} from '../../worker/agent/orders/guarded-activities.ts';
import { ensureOrderKey, withDevKeys } from '../../worker/dev/dev-keys.ts';

const replica = { cluster: 'kv', member: 'n1' };
const noKeys = { type: 'order.no-keys' };

function call<Answer>(activity: (request: never) => Promise<Answer>, request: object) {
  const environment = new MockActivityEnvironment({}, { logger: new DefaultLogger('ERROR') });
  return environment.run(() => activity(request as never)) as Promise<Answer>;
}

async function machine() {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-keyless-'));
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  const [source, target] = [`local://${root}/a`, `sqlite://${root}/b`];
  await mkdir(join(root, 'a'));
  const families = defaultFamilies();
  const instance = await families.open(families.expand(source), 'create', { files: nodeFileLayer });
  await instance.close();
  const settings = { host: 'm1', stateDir: join(root, 'state'), roots: [root] };
  const inputOf = (migrationId: string) =>
    migrationInput({ replica, host: 'm1', source, target, migrationId }, 'ann');
  async function agent(config: AgentConfig) {
    const context = await agentContext(config, quiet);
    const [steps, control] = [guardedHostActivities(context), guardedControlActivities(context)];
    const addressee = { contractVersion, agentId: context.agentId, replica };
    return {
      async own(id: string, signed = {}) {
        const input = inputOf(id);
        const expectedLease = (await recordStore(context, { replica }).read())?.lease ?? 0;
        const terms = {
          inputDigest: inputDigest(input),
          claim: `c${expectedLease}`,
          expectedLease,
        };
        return call(steps.own, { ...addressee, input, signed, ...terms });
      },
      async finding() {
        const { findings } = await call(steps.preflight, { ...addressee, input: inputOf('one') });
        return findings.find(({ check }) => check === 'signed orders');
      },
      transfer: () => call(control.transferLeadership, { ...addressee, to: 'n2' }),
      doctor: async () => signingChecks('m1', await call(control.readMachine, {}), null),
    };
  }
  return { root, settings, config: agentConfigSchema.parse(settings), inputOf, agent };
}

test('an agent without keys begins nothing unless it is told to, and continues what is open [OPS-8]', async () => {
  const { settings, config, agent } = await machine();
  const keyless = await agent(config);
  const refusal = { ok: false, remedy: expect.stringMatching(/keyDir.*"enforce": false/) };
  expect(await keyless.finding()).toMatchObject(refusal);
  expect(await keyless.doctor()).toMatchObject([refusal]);
  await expect(keyless.own('one')).rejects.toMatchObject(noKeys);
  await expect(keyless.transfer()).rejects.toMatchObject(noKeys);

  const unsigned = agentConfigSchema.parse({ ...settings, signing: { enforce: false } });
  await (await agent(unsigned)).own('one');
  expect(await keyless.finding()).toMatchObject({ ok: true });
  expect(await keyless.own('one')).toMatchObject({ kind: 'owned' });
  await expect(keyless.own('two')).rejects.toMatchObject(noKeys);
  // It has no adapter.
  await expect(keyless.transfer()).rejects.not.toMatchObject(noKeys);
});

test('an agent cannot be told to enforce orders without keys', () => {
  const given = { host: 'm1', roots: ['/data'], signing: {} };
  expect(agentConfigSchema.safeParse(given).error?.message).toContain('keyDir');
});

test('an agent with the keys of dev obeys only dev’s key, which a restart keeps [OPS-8]', async () => {
  const { root, config, inputOf, agent } = await machine();
  const keyDir = join(root, 'keys');
  await ensureOrderKey(keyDir);
  const signed = await new OrderSigner({ keyDir, by: 'ann' }).migration(
    inputDigest(inputOf('one')),
  );
  await withDevKeys(config, keyDir);
  await ensureOrderKey(keyDir);
  const keyed = await withDevKeys(config, keyDir);
  expect(await readTrustedKeys(keyDir)).toMatchObject([{ role: 'orders' }, { name: 'm1' }]);
  expect(await withDevKeys(keyed, join(root, 'other'))).toBe(keyed);
  const { own } = await agent(keyed);
  await expect(own('one')).rejects.toMatchObject({ type: 'order.refused' });
  expect(await own('one', signed)).toMatchObject({ kind: 'owned' });

  await chmod(keyDir, 0o750);
  await expect(ensureOrderKey(keyDir)).rejects.toMatchObject({ code: 'key.unusable' });
});
