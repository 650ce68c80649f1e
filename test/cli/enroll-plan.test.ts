/** The plans of `enroll`, for machines that are only their files. e2e/machines/ has real ones. */
import { readFileSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { runInNewContext } from 'node:vm';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';

import { holdsAgent } from '../../remote/enrollment.ts';
import { someCertificate } from '../setup/some-certificate.ts';
import { agentTemporal } from '../../cli/enroll/agent-temporal.ts';
import { failureAfter } from '../../cli/enroll/carry-out.ts';
import { whyAhead } from '../../cli/enroll/control-side.ts';
import { withNames } from '../../cli/enroll/machine-names.ts';
import { changesMachine, refused } from '../../cli/enroll/plan.ts';
import { packageVersion } from '../../cli/package-version.ts';
import { variablesIn, withVariables } from '../../install/environment-file.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { writtenInventory } from '../../control/inventory/written-inventory.ts';
import { newSigningKey } from '../../control/signing/key-directory.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { controlPoller } from '../../core/ids.ts';
import { configPath, environmentPath, unitPath } from '../../core/installed-paths.ts';
import { launcher, receiptPath, type Survey } from '../../remote/enrollment.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import {
  closingText,
  config,
  entryOf,
  hooks,
  memberOf,
  noClusters,
  orders,
  PaperMachine,
  running,
  token,
} from './paper-machine.ts';
import { runCli } from './run-cli.ts';

const enrolled = () => new PaperMachine().apply();

describe('enrolling a machine', () => {
  test('an enrollment that is interrupted at any file can be completed or removed [ENROLL-1]', () => {
    const paths = Object.keys(enrolled().files).toSorted();
    for (let count = 0; count <= paths.length; count += 1) {
      const machine = new PaperMachine().apply(undefined, count).apply();
      expect(Object.keys(machine.files).toSorted()).toEqual(paths);
      expect(machine.survey.config).toEqual(enrolled().survey.config);
      expect(machine.plan()).toMatchObject({
        renewed: [],
        keys: [],
        notes: [],
        change: { files: [], agent: 'keep' },
      });
      machine.apply(machine.removal(), count);
      for (const half of [machine, new PaperMachine().apply(undefined, count)])
        expect(half.apply(half.removal()).files).toEqual({});
    }
  });

  test('a machine that has lost its receipt can be enrolled again and then removed completely', () => {
    const machine = enrolled();
    delete machine.files[receiptPath('consul')];
    expect(machine.apply().apply(machine.removal()).files).toEqual({});
  });

  test('enrolling again keeps an operator’s edits and comments, and applies the other changes [ENROLL-5]', () => {
    const machine = enrolled();
    machine.files[config] =
      `# ours\nreserveBytes: 5\n${stringify(parse(machine.files[config] ?? ''))}`;
    machine.edit(config, 'm1:1', 'm1:2');
    machine.edit(hooks, 'first', 'edited');
    machine.edit(unitPath('agent'), 'RestartSec=5', 'RestartSec=9');
    const wanted = {
      settings: entryOf('consul', 'http://m1:3', ['wal']),
      scripts: { [hooks]: 'second' },
    };
    for (const digit of '23')
      machine.apply(machine.plan(wanted, { digest: digit.repeat(64), options: { user: 'root' } }));
    expect(machine.survey.config).toMatchObject({
      reserveBytes: 5,
      signing: { enforce: true },
      ...entryOf('consul', 'http://m1:2', ['wal']),
    });
    expect(machine.files[config]).toContain('# ours');
    expect(machine.files[unitPath('agent')]).toMatch(/User=root.*RestartSec=9/s);
    expect(machine.files[hooks]).toBe('edited');
    expect(enrolled().apply(enrolled().plan(wanted)).files[hooks]).toBe('second');
  });

  test('enrolling again installs a new token and revokes a key without restarting the agent [ENROLL-2]', () => {
    const machine = enrolled();
    machine.keys[0] = { ...orders, isRevoked: true };
    const { renewed, change } = machine.plan({ secrets: { tokenFile: 'new' } });
    expect(renewed).toMatchObject([
      { text: expect.stringContaining('revoked api') },
      { path: token, text: 'new', owner: 'consul' },
    ]);
    expect(changesMachine(change)).toBe(false);
  });

  test('enroll upgrades an agent, but never downgrades it or moves it ahead of a control worker [ENROLL-2]', () => {
    const plan = (version: string) =>
      enrolled().plan({}, { version, digest: '2'.repeat(64) }).change;
    expect(plan('1.10.0')).toMatchObject({ agent: 'restart', files: [{ path: launcher }] });
    expect(changesMachine(plan('1.8.0'))).toBe(false);
    const worker = (version: string) => controlPoller(version, { pid: 1, hostname: 'c' });
    expect(whyAhead([worker('0.9.0')], packageVersion())).toContain('upgrade and restart');
    expect(whyAhead([worker('1.10.0'), worker('2.0.0')], '1.10.0')).toBeNull();
    expect(whyAhead([worker('1.10.0'), worker('1.9.0'), '2@d'], '1.10.0')).toContain(
      'older: 1@c (1.9.0), 2@d;',
    );
  });

  test('enroll runs the agent as root without polkit, and refuses a storage host of another user', () => {
    const machine = new PaperMachine();
    machine.facts = { hasPolkit: false };
    expect(machine.plan()).toMatchObject({
      change: { user: 'root' },
      notes: [expect.stringContaining('polkit')],
    });
    expect(() => machine.plan({}, { options: { user: 'consul' } })).toThrow('cannot run as consul');
    machine.facts = { storageHost: { ...running, user: 'kv', isEmpty: false } };
    expect(() => machine.plan()).toThrow('never restarts');
  });

  test('removing a cluster from a machine keeps an agent or storage host that is still in use [ENROLL-6]', () => {
    const machine = enrolled();
    machine.apply(machine.plan({ storageHost: { roots: ['/opt/nomad'] } }, { cluster: 'nomad' }));
    machine.apply(machine.removal());
    expect(machine.survey.config?.roots).toEqual(['/opt/nomad']);
    expect(JSON.stringify(machine.files)).not.toContain('consul');
    machine.facts = { agent: { ...running, user: 'root', isOurs: false } };
    expect(machine.removal('nomad')).toMatchObject({ change: { agent: 'restart' }, keys: [] });
    machine.facts = { storageHost: { ...running, user: 'root', isEmpty: true } };
    expect(machine.removal('nomad').change).toMatchObject({
      agent: 'remove',
      storageHost: 'remove',
    });
    machine.facts = { storageHost: { ...running, user: 'root', isEmpty: false } };
    expect(Object.keys(machine.apply(machine.removal('nomad')).files)).toEqual([
      launcher,
      '/usr/local/bin/quorumshift',
      configPath('host'),
      unitPath('host'),
    ]);
  });

  test('enrolling and removing a cluster keep the program and hooks of an agent that setup installed [ENROLL-5]', () => {
    const machine = new PaperMachine();
    const own = {
      host: 'm1',
      roots: ['/opt/consul'],
      hooks: { stop: { exec: ['drain'] } },
      clusters: { consul: { adapter: { kind: 'consul', url: 'http://own' } } },
    };
    machine.files[config] = JSON.stringify(own);
    machine.facts = { agent: { ...running, user: 'consul', isOurs: false } };
    expect(machine.apply().apply().survey.config?.replicas).toEqual({
      'consul/n1': { adapter: expect.objectContaining({ url: 'http://own', tokenFile: token }) },
    });
    expect([launcher, hooks].filter((path) => path in machine.files)).toEqual([]);
    expect(machine.apply(machine.removal()).survey.config).toMatchObject(own);
    expect(machine.files[config]).not.toContain(token);
  });

  test('enrolling again does not switch the agent to root, and refuses a revoked key or another control plane', () => {
    const machine = enrolled();
    expect(
      machine.plan({ owner: { user: 'root', whyRoot: 'unmounted', mayConfigure: true } }).change
        .user,
    ).toBe('consul');
    machine.keys = machine.keys.map((key) => ({ ...key, isRevoked: key.role === 'machine' }));
    expect(() => machine.plan()).toThrow('its key is revoked');
    machine.keys = [{ ...orders, key: 'b' }];
    expect(() => machine.removal()).toThrow('another control plane');
  });

  test('during a migration, enroll renews Temporal credentials and restarts only a dead agent [ENROLL-2]', () => {
    const machine = enrolled();
    machine.facts = { busy: 'it copies' };
    const temporal = { variables: { TEMPORAL_API_KEY: 'new' }, files: {} };
    expect(machine.plan({}, { temporal })).toMatchObject({
      renewed: [{ path: environmentPath }],
      change: { agent: 'keep' },
      notes: [expect.stringContaining('systemctl restart')],
    });
    machine.facts = { busy: 'it copies', agent: { ...running, user: 'consul', isActive: false } };
    expect(machine.plan({}, { digest: '2' }).change).toMatchObject({ files: [], agent: 'restart' });
  });

  test('enroll sets aside another replica’s record of the same storage only if its migration has ended', () => {
    const machine = new PaperMachine();
    const record = { replica: { cluster: 'old', member: 'n1' }, uris: memberOf('consul').source };
    machine.facts = { records: [{ ...record, phase: null }] };
    expect(machine.plan().change.former).toEqual([record.replica]);
    expect(() => machine.plan({ settings: { stateDir: '/other' } })).toThrow(
      '"stateDir" must stay',
    );
    machine.facts = { records: [{ ...record, phase: 'soak' }] };
    expect(() => machine.plan()).toThrow('belongs to the replica old/n1');
  });

  test('a machine’s survey contains no secret, and its secrets survive a change of user and address [ENROLL-3]', () => {
    const machine = enrolled();
    machine.files[environmentPath] += '# was secret\nTEMPORAL_API_KEY=secret\n';
    const { survey } = machine;
    expect(JSON.stringify(survey)).not.toMatch(/secret|PRIVATE KEY/);
    const variables = {
      ...variablesIn(survey.files[environmentPath] ?? ''),
      TEMPORAL_ADDRESS: 'b',
    };
    machine.apply(
      machine.plan(
        { secrets: {} },
        { options: { user: 'root' }, temporal: { variables, files: {} } },
      ),
    );
    expect(machine.files).toMatchObject({
      [token]: 'secret',
      [environmentPath]: '# was secret\nTEMPORAL_API_KEY=secret\nTEMPORAL_ADDRESS="b"\n',
      '/etc/quorumshift/keys/signing.key': expect.stringContaining('PRIVATE KEY'),
    });
  });

  test('enroll removes a private key from a machine’s CA file, and the plan reports that [ENROLL-3]', () => {
    const [machine, ca] = [enrolled(), token.replace('token', 'ca.pem')];
    const certificate = `${someCertificate}\n`;
    machine.files[ca] = newSigningKey().text + certificate;
    expect(JSON.stringify(machine.survey)).not.toContain('PRIVATE KEY');
    expect(machine.plan().notes.join()).toContain(`${ca} has a private key, which is removed`);
    expect(machine.apply().files[ca]).toBe(certificate);
    expect(machine.plan()).toMatchObject({ notes: [], renewed: [] });
  });

  test('the generated polkit rule matches user and unit names that contain backslashes', () => {
    const [user, unit] = ['CORP\\vault', 'vault@prod\\x2da.service'];
    const { change } = new PaperMachine().plan({
      owner: { user, whyRoot: null, mayConfigure: true },
      units: [unit],
    });
    const action = {
      id: 'org.freedesktop.systemd1.manage-units',
      lookup: (key: string) => (key === 'unit' ? unit : 'stop'),
    };
    const addRule = (rule: (...given: object[]) => unknown) => rule(action, { user });
    const text = change.files.find(({ path }) => path.endsWith('.rules'))?.text ?? '';
    expect(runInNewContext(text, { polkit: { addRule, Result: { YES: 'yes' } } })).toBe('yes');
  });

  test('while a migration is open, enroll keeps outdated hooks and reports them', () => {
    const machine = enrolled();
    const replica = { cluster: 'consul', member: 'n1' };
    machine.facts = { records: [{ replica, uris: memberOf('consul').source, phase: 'soak' }] };
    const newer = { scripts: { [hooks]: 'second' } };
    const plan = machine.plan(newer);
    expect(plan.change.files).toEqual([]);
    expect(plan.notes).toEqual([`${hooks} is outdated, and stays while a migration is open`]);
    expect(closingText(plan)).toContain(`The hooks on ${plan.host} are still outdated`);
    expect(machine.plan()).toMatchObject({ notes: [], outdatedHooks: [] });

    machine.edit(hooks, 'first', 'edited');
    expect(machine.plan(newer)).toMatchObject({
      notes: [expect.stringContaining('was edited')],
      outdatedHooks: [],
    });
    machine.edit(hooks, 'edited', 'first');

    machine.apply(plan).facts = {};
    expect(closingText(machine.plan(newer))).not.toContain('outdated');
    expect(machine.apply(machine.plan(newer)).files[hooks]).toBe('second');
  });

  test('on a machine that setup installed, enroll adds the launcher only while its hooks need it', () => {
    const machine = new PaperMachine();
    machine.facts = { agent: { ...running, user: 'consul', isOurs: false } };
    machine.apply(machine.plan({ scripts: { [hooks]: `${launcher} setting` } }));
    expect(launcher in machine.files).toBe(true);
    expect(launcher in machine.apply(machine.removal()).files).toBe(false);
  });

  test('enroll plans no change for a machine whose receipt has format 1', () => {
    const machine = enrolled();
    machine.files[receiptPath('consul')] = readFileSync('test/golden/enrollment-1.json', 'utf8');
    expect(machine.plan()).toMatchObject({ notes: [], change: { files: [] } });
  });
});

test('enroll --print-policy prints the token’s policy without a machine or a control plane', async () => {
  const { code, stdout } = await runCli(['enroll', 'consul', '--print-policy']);
  expect([code, stdout.toString()]).toEqual([
    0,
    'agent_prefix "" { policy = "read" }\noperator = "write"\n',
  ]);
});

test('an error is a refusal before enroll has changed a machine, and enroll.incomplete afterwards', () => {
  const cause = refused('m2', 'it is busy');
  expect(failureAfter([], cause)).toBe(cause);
  expect(failureAfter(['m1'], cause)).toMatchObject({
    code: 'enroll.incomplete',
    message: expect.stringMatching(/change m1.*m2: it is busy/),
  });
});

test('enroll never gives the same name to two machines or two clusters [ENROLL-4]', async () => {
  const { keys, survey: own } = enrolled();
  const inventory = {
    version: 1,
    clusters: [{ cluster: 'consul', labels: {}, members: [memberOf('consul')] }],
  } as const;
  const fresh = new PaperMachine().survey;
  const names = async (cluster: string, surveys: Survey[], pollers: string[] = []) => {
    const machines = surveys.map((survey, i) => ({
      survey,
      member: `n${i + 1}`,
      link: { name: 'ssh' },
    }));
    const control = { keys, inventory, agentsOf: async () => pollers };
    return (await withNames({ cluster, control }, machines)).map(({ host }) => host);
  };
  expect(await names('other', [fresh, own, { ...fresh, hostname: 'm3' }])).toEqual([
    'other-n1',
    'm1',
    'm3',
  ]);
  await expect(names('consul', [fresh])).rejects.toThrow(
    'a cluster of that name on other machines',
  );
  await expect(names('consul', [own, own])).rejects.toThrow('Cloned machines');
  await expect(names('other', [{ ...own, key: 'b' }])).rejects.toThrow('has its key');
  expect(await names('consul', [{ ...own, key: null }])).toEqual(['m1']);
  await expect(names('consul', [{ ...own, key: null }], ['another'])).rejects.toThrow('stop it');
});

test('enroll gives agents Temporal’s address, and only the credentials that an option names [ENROLL-3]', async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('TEMPORAL_API_KEY', 'ours');
  vi.stubEnv('TEMPORAL_GRPC_META_AUTHORIZATION', 'ours');
  const options = {
    controlConfig: '',
    output: 'text',
    address: 'control:1',
    namespace: 'n',
  } as const;
  const machine = new PaperMachine();
  const settings = (more = {}) =>
    agentTemporal({ ...options, ...more }, { host: 'm1', survey: machine.survey });
  expect(await settings()).toEqual({
    variables: { TEMPORAL_ADDRESS: 'control:1', TEMPORAL_NAMESPACE: 'n', TEMPORAL_TLS: 'true' },
    files: {},
  });

  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-enroll-'));
  const theirs = newSigningKey().text;
  await writeFile(join(directory, 'a key'), theirs);
  await writeFile(
    join(directory, 'm1'),
    "\ufeff# agents\r\nexport TEMPORAL_TLS_CLIENT_KEY_PATH='a key'\r\n",
  );
  const present = '# near\nTEMPORAL_API_KEY=old\nTEMPORAL_ADDRESS=near:1';
  machine.files[environmentPath] = present;
  const { variables, files } = await settings({ temporalEnv: `${directory}/{host}` });
  const path = '/etc/quorumshift/temporal/client-key.pem';
  expect(files).toEqual({ [path]: theirs });
  expect(withVariables(present, variables)).toBe(
    `# near\nTEMPORAL_ADDRESS=near:1\nTEMPORAL_TLS_CLIENT_KEY_PATH="${path}"\n`,
  );
  expect(variablesIn(withVariables('', { A: '$"\\\nB=1' }))).toEqual({ A: '$"\\\nB=1' });
  await expect(settings({ temporalEnv: `${directory}/a key` })).rejects.toThrow('must have lines');
});

test('concurrent enrollments keep each other’s clusters, and the inventory can be written as a file', async () => {
  const store = await openControlStore({
    controlDir: await mkdtemp(join(tmpdir(), 'quorumshift-enroll-')),
  });
  onTestFinished(() => store.close());
  const add = (name: string, member: object) =>
    store.inventories.replaceCluster({
      name,
      before: null,
      after: { cluster: name, labels: { on: 'true' }, members: [{ ...memberOf(name), ...member }] },
      by: 'test',
    });
  await Promise.all([
    add('b', { host: 'm2', agentId: crypto.randomUUID() }),
    add('a', { process: 'p' }),
  ]);
  await expect(add('a', { host: 'm3' })).rejects.toMatchObject({ code: 'inventory.changed' });
  const inventory = (await store.inventories.current())?.inventory ?? noClusters;
  expect(inventory.clusters.map(({ cluster }) => cluster)).toEqual(['b', 'a']);
  expect(parseInventory(families, stringify(writtenInventory(inventory)), 'file')).toEqual(
    inventory,
  );
});

test.each([
  [null, false, '0.16.0', false],
  ['soak', false, '0.16.0', false],
  ['copy', false, '0.15.0', true],
  ['mirror', true, '0.16.0', true],
  ['mirror', true, null, true],
  ['mirror', true, '0.15.0', false],
])(
  'a migration in phase %s (live: %s) postpones the upgrade of an agent of version %s: %s [ENROLL-2]',
  (phase, isMirroring, version, holds) => {
    const replica = { cluster: 'kv', member: 'n1' };
    const record = { replica, uris: memberOf('consul').source, phase, isMirroring };
    expect(holdsAgent(record, version)).toBe(holds);
  },
);
