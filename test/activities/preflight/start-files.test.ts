/** Which missing files refuse a stop. e2e/hashicorp/start-files has real servers for the cases. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { Obstacle } from '../../../activities/preflight/findings.ts';
import { requireFiles, type Started } from '../../../activities/server/required-files.ts';
import { sealsIn } from '../../../activities/server/seal-stanzas.ts';
import { configOf } from '../../../activities/server/server-config.ts';
import { Unit } from '../../../activities/server/systemd.ts';
import { requireValid } from '../../../activities/server/validator.ts';
import { programNames, type ProgramName, type Version } from '../../../core/raft/programs.ts';
import { idleProcess } from '../../setup/idle-process.ts';
import { configurationOf, startCases, testedVersions } from './start-cases.ts';

interface Site {
  readonly env?: Record<string, string>;
  readonly flags?: string;
  readonly unit?: string;
  readonly version?: Version;
}

/** A process with that environment, which has started after its files were written. */
async function serverWith(program: ProgramName, settings: string, site: Site = {}) {
  const { env = {}, flags = '-config=a.hcl -config-file=a.hcl', unit } = site;
  const cwd = mkdtempSync(join(tmpdir(), 'quorumshift-start-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const name of ['cert', 'key']) writeFileSync(join(cwd, name), '');
  writeFileSync(join(cwd, 'a.hcl'), configurationOf(program, settings, cwd));
  const argv = [program, 'agent', ...flags.split(' ')];
  const running = { pid: await idleProcess({ env }), argv, cwd, startedMs: Infinity };
  return {
    program,
    running,
    unit: unit === undefined ? null : new Unit(`Id=u\n${unit.replaceAll('@', `${cwd}/`)}`),
    config: await configOf(program, running),
    executable: null,
    askVersion: async () => site.version ?? testedVersions[program],
  };
}

function verdictOn(server: Started): Promise<string> {
  return requireFiles(server).then(
    (found) => (typeof found === 'string' ? 'passed' : (found.status ?? 'warned')),
    (error: unknown) => (error instanceof Obstacle ? 'refused' : String(error)),
  );
}

describe.for(programNames)('%s', (program) => {
  test.for(startCases[program])('is %s with %j %s [SITE-3]', async ([verdict, text, variable]) => {
    const env = variable === undefined ? {} : { [variable]: 'missing' };
    expect(await verdictOn(await serverWith(program, text, { env }))).toBe(verdict);
  });
});

const before = (line: string): string =>
  `ExecStartPre={ path=/bin/sh ; argv[]=/bin/sh -c ${line} ; ignore_errors=no }`;
const protocols = ['https', 'grpc', 'internal_rpc'].map((one) => `${one} { ca_file = "@cert" }`);
const image = `plugin_directory = "@directory"
plugin "kms" "pkcs11" { image = "registry.invalid/kms", version = "v1.0.0" }
seal "pkcs11" {}`;

test.for<readonly [string, ProgramName, string, Site]>([
  ['refused', 'consul', 'log_file = "@missing/log"', { version: [1, 16, 0] }],
  ['refused', 'consul', 'tls { defaults { ca_path = "@missing" } }', {}],
  [
    'refused',
    'consul',
    'tls { defaults { key_file = "@key" }, grpc { cert_file = "@missing" } }',
    {},
  ],
  ['passed', 'consul', `tls { defaults { ca_file = "@missing" }, ${protocols.join(', ')} }`, {}],
  ['refused', 'consul', '', { flags: '-config-file a.hcl -pid-file missing/pid' }],
  ['passed', 'consul', 'pid_file = "@missing/pid"', { flags: '-config-file a.hcl -pid-file pid' }],
  ['warned', 'nomad', 'tls { rpc = false, ca_file = "@missing" }', { version: [1, 9, 0] }],
  ['warned', 'nomad', 'tls { ca_file = "@missing" }', { version: [1, 9, 0] }],
  ['refused', 'nomad', 'tls { key_file = "@missing" }', { version: [2, 0, 0] }],
  ['warned', 'openbao', 'plugin_directory = "@missing"', { version: [2, 5, 5] }],
  ['refused', 'openbao', image, {}],
  ['warned', 'openbao', `plugin_auto_download = true\n${image}`, {}],
  ['refused', 'nomad', 'client { enabled = true, host_volume "v" { path = "@missing" } }', {}],
  ['refused', 'vault', 'license_path = "@missing"', {}],
  ['warned', 'vault', 'license_path = "@missing"', { env: { VAULT_LICENSE: 'text' } }],
  ['warned', 'vault', 'seal "pkcs11" { lib = "@missing" }', {}],
  ['warned', 'vault', 'log_file = "@missing/log"', { unit: before('mkdir -p @missing') }],
  ['warned', 'vault', 'log_file = "/var/log/no-such/log"', { unit: 'LogsDirectory=no-such' }],
  ['refused', 'vault', 'log_file = "@missing/log"', { unit: before('chown vault @missing') }],
  ['unchecked', 'vault', 'pid_file = "/run/no-such/pid"', {}],
  [
    'refused',
    'openbao',
    'pid_file = "@missing/pid"',
    { flags: '', env: { BAO_CONFIG_PATH: 'cert, a.hcl' } },
  ],
  [
    'refused',
    'openbao',
    'pid_file = "@missing/pid"',
    { flags: '-config=cert', env: { VAULT_CONFIG_PATH: 'a.hcl' } },
  ],
  ['unchecked', 'vault', '', { flags: '', env: { VAULT_CONFIG_PATH: 'a.hcl' } }],
  ['unchecked', 'openbao', '', { flags: '' }],
])('the result is %s for %s with %j and %j [SITE-3]', async ([verdict, program, text, site]) => {
  expect(await verdictOn(await serverWith(program, text, site))).toBe(verdict);
});

test.for(['seal', 'kms', 'hsm'])('the stanza %s is a seal [SITE-10]', (stanza) => {
  expect(sealsIn([{ path: '', text: `${stanza} "static" {}` }])).toMatchObject([
    { type: 'static' },
  ]);
});

test.for([
  ['', 'a = 1', 'refused'],
  ['DynamicUser=yes', 'a = 1', 'unchecked'],
  ['DynamicUser=yes', 'a = {', 'refused'],
] as const)(
  'a rejection outside the mounts of a unit with %j, of %j, is %s [SITE-3]',
  async ([unit, text, verdict]) => {
    const server = await serverWith('consul', text, { unit });
    const { running, config } = server;
    // The server has no such file, so its mounts cannot be used.
    const files = [...config.files, { path: join(running.cwd, 'replaced.hcl'), text: '' }];
    const found = requireValid({
      ...server,
      config: { ...config, files },
      running: { ...running, startedMs: 0 },
      executable: '/bin/false',
      outputFile: join(running.cwd, 'output'),
    });
    expect(
      await found.then(
        (one) => typeof one !== 'string' && one.status,
        () => 'refused',
      ),
    ).toBe(verdict);
  },
);
