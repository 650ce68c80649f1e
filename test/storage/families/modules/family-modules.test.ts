/** Families from modules: how they are loaded, and what a process does that lacks one. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { checkMachine } from '../../../../activities/preflight/machine-checks.ts';
import { preflight } from '../../../../activities/preflight/preflight.ts';
import { migrationInput as requestedInput } from '../../../../client/migration-request.ts';
import { contractVersion } from '../../../../core/ids.ts';
import { ServedReplica } from '../../../../host/replicas/served-replica.ts';
import { requireUnnamed } from '../../../../storage/binding/record/named-instances.ts';
import { defaultFamilies, loadFamilies } from '../../../../storage/families/registry.ts';
import type { FamilyRegistry } from '../../../../storage/family-registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { openNamed } from '../../../../storage/uris/open-checked-family.ts';
import { planMachine } from '../../../activities/preflight/plan-machine.ts';
import {
  MachineDriver,
  migrationInput,
  replica,
} from '../../../activities/steps/machine-driver.ts';
import { jsonLines, runCli } from '../../../cli/run-cli.ts';
import { makeHostPlace, startHost } from '../../../host/support/host-process.ts';
import { makeMemoryDirectory } from '../../../setup/memory-directory.ts';
import { unpackFixture } from '../local/braft-fixtures.ts';

const module = join(import.meta.dirname, 'renamed-family.js');

async function scratch(): Promise<string> {
  const directory = await makeMemoryDirectory('quorumshift-modules-');
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

describe('a module', () => {
  const imported = `import { renamedFamily as family } from ${JSON.stringify(module)};`;

  test.for([
    ['throws', 'throw new Error("no licence")', 'no licence'],
    ['exports no family', 'export const version = 1', 'it exports no Family'],
    ['lacks a method', `${imported} export default { ...family, stage: null }`, '"stage"'],
    [
      'takes a built-in scheme',
      `${imported} export default { ...family, schemes: ['sqlite'] }`,
      'already has the scheme "sqlite"',
    ],
    [
      'expands a URI in its own way',
      `${imported} export default { ...family, expand: (uri) => ({ log: uri + '/log' }) }`,
      'must expand',
    ],
  ] as const)('that %s is refused with the reason', async ([, text, reason]) => {
    const file = join(await scratch(), 'family.mjs');
    await writeFile(file, text);
    await expect(loadFamilies([file])).rejects.toMatchObject({
      code: 'family.module-invalid',
      message: expect.stringContaining(reason),
    });
  });

  test('serves the offline commands, whose errors keep their codes [FAM-6]', async () => {
    const directory = await scratch();
    unpackFixture('full-1', join(directory, 'a'));
    const [source, target] = [`local://${directory}/a`, `renamed://${directory}/b`];
    const loaded = ['--family-module', module];
    expect((await runCli(['copy', source, target])).stderr).toContain('[uri.unknown-scheme]');
    expect((await runCli(['inspect', target, ...loaded])).stderr).toContain('[instance.missing]');
    const stateDir = ['--state-dir', join(directory, 'state')];
    expect(await runCli(['copy', source, target, ...stateDir, ...loaded])).toMatchObject({
      code: 0,
    });
    expect(await runCli(['verify', source, target, ...loaded])).toMatchObject({ code: 0 });
  });
});

test('"family check" fails a family that breaks the contract, and leaves nothing [FAM-7]', async () => {
  const directory = await scratch();
  const faulty = ['--family-module', join(import.meta.dirname, 'forgetful-family.js')];
  const command = ['family', 'check', `forgetful://${directory}`, ...faulty, '-o', 'jsonl'];
  const { code, stdout } = await runCli(command);
  expect(code).toBe(3);
  expect(jsonLines(stdout)).toMatchObject([
    {
      ok: false,
      groups: expect.arrayContaining([
        { group: 'file system', cases: 1, passed: 1, failed: [] },
        expect.objectContaining({
          group: 'storage contract',
          failed: expect.arrayContaining([expect.anything()]),
        }),
      ]),
    },
  ]);
  expect(await files.list(directory)).toEqual([]);
});

describe('a process without the module', () => {
  test.each(['sqlite', 'rocksdb', 'local', 'boltdb'])(
    'names its family when asked to open its storage as %s [FAM-6]',
    async (scheme) => {
      const directory = await scratch();
      const families = await loadFamilies([module]);
      const uri = `renamed://${directory}`;
      await (await families.open(families.expand(uri), 'create', { files })).close();
      const plain = defaultFamilies();
      const opening = openNamed(plain, plain.expand(`${scheme}://${directory}`), { files });
      await expect(opening).rejects.toMatchObject({
        code: 'instance.misnamed',
        message: expect.stringContaining(uri),
      });
    },
  );

  test('passes the scheme on if it is a client, and plan names the machine [FAM-6]', async () => {
    const { context, data } = await planMachine();
    const [source, target] = [`local://${data}/first`, `renamed://${data}/second`];
    const input = requestedInput({ replica, host: context.config.host, source, target }, 'test');
    const request = { contractVersion, agentId: context.agentId, replica, input } as const;
    const refusals = async (families: FamilyRegistry) => {
      const config = { ...context.config, reserveBytes: 0 };
      const { findings } = await preflight({ ...context, config, families }, request);
      return findings.filter(({ ok }) => !ok).map(({ measured }) => measured);
    };
    expect(await refusals(defaultFamilies())).toEqual([
      expect.stringContaining(`agent of machine ${context.config.host} has no family`),
    ]);
    expect(await refusals(await loadFamilies([module]))).toEqual([]);
  });

  test('is named by plan and doctor if it is the storage host', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    onTestFinished(() => rm(place.directory, { recursive: true }));
    const host = await startHost(place);
    onTestFinished(() => host.end('SIGTERM'));
    const { context: plain, source, data } = await planMachine();
    const families = await loadFamilies([module]);
    const config = { ...plain.config, hostAdminSocket: place.adminSocket };
    const context = { ...plain, config, families };
    const target = families.expand(`renamed://${data}/second`);
    const input = { ...migrationInput('m1', { source, target }), mode: 'live' } as const;
    const request = { contractVersion, agentId: context.agentId, replica, input } as const;
    const lacking = expect.objectContaining({
      ok: false,
      measured: expect.stringMatching(/^the storage host .*"renamed"/),
    });
    expect((await preflight(context, request)).findings).toContainEqual(lacking);
    expect(await checkMachine(context)).toContainEqual(lacking);
  });

  test('runs no step of a migration that names the family, and another one finishes it [FAM-6]', async () => {
    const { context: plain, source, data } = await planMachine();
    const families = await loadFamilies([module]);
    const input = migrationInput('m1', { source, target: families.expand(`renamed://${data}/b`) });
    const driver = new MachineDriver({ ...plain, families }, { name: 'to a module', input });
    await driver.perform(await driver.next());
    const { stateDir } = plain.config;
    const record = join(stateDir, 'replicas', replica.cluster, replica.member, 'binding.json');
    const before = await readFile(record);
    const lacking = new MachineDriver(plain, { name: 'without it', input }, driver.memory);
    await expect(lacking.drive()).rejects.toMatchObject({ code: 'family.missing' });
    expect(await readFile(record)).toEqual(before);
    await driver.drive();
    expect(driver.ended).toBe(true);
  });

  test('does not serve a replica whose mirror has the family, and protects its paths [FAM-6]', async () => {
    const directory = await scratch();
    const stateDir = join(directory, 'state');
    const optionsWith = (families: FamilyRegistry) =>
      ({
        files,
        families,
        stateDir,
        replica,
        uris: families.expand(`local://${directory}/a`),
        create: true,
        policy: { onFailure: 'detach', limitMs: null },
        fullValidationEverySeconds: 0,
        by: 'test',
        log: () => {},
      }) as const;
    const families = await loadFamilies([module]);
    const first = await ServedReplica.start(optionsWith(families));
    await first.mirror.begin(families.expand(`renamed://${directory}/b`));
    await first.mirror.bootstrap();
    await first.close();
    const plain = defaultFamilies();
    await expect(ServedReplica.start(optionsWith(plain))).rejects.toMatchObject({
      code: 'family.missing',
    });
    const writeTo = (name: string) =>
      requireUnnamed({
        families: plain,
        files,
        stateDir,
        uris: plain.expand(`sqlite://${directory}/${name}`),
      });
    await expect(writeTo('b/inside')).rejects.toMatchObject({ code: 'instance.named-by-record' });
    await writeTo('c');
    const again = await ServedReplica.start(optionsWith(families));
    onTestFinished(() => again.close());
    expect(again.mirror.sides.mirror?.family).toBe('renamed');
  });
});
