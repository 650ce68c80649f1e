/** Which suites can run on this machine: some need more than Node. */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';

/**
 * Each with the variable of the tests' environment that names its program, which is found or
 * installed before them (provide-toolchains.ts); null: whatever is on PATH.
 */
export const toolchains = {
  temporal: 'QUORUMSHIFT_TEMPORAL_BIN',
  'time-skipping': 'QUORUMSHIFT_TIME_SKIPPING',
  schemathesis: 'QUORUMSHIFT_SCHEMATHESIS',
  'openapi-generator-cli': 'QUORUMSHIFT_OPENAPI_GENERATOR',
  cpp: 'QUORUMSHIFT_CPP_TOOLS',
  consul: 'QUORUMSHIFT_TEST_CONSUL',
  nomad: 'QUORUMSHIFT_TEST_NOMAD',
  vault: 'QUORUMSHIFT_TEST_VAULT',
  prometheus: 'QUORUMSHIFT_TEST_PROMETHEUS',
  traefik: 'QUORUMSHIFT_TEST_TRAEFIK',
  postgres: 'QUORUMSHIFT_TEST_POSTGRES',
  // A root to boot in namespaces, which only a privileged user may make.
  machines: 'QUORUMSHIFT_TEST_MACHINES',
  go: null,
  java: null,
  jq: null,
  python3: null,
  cc: null,
  chromium: null,
  openssl: null,
  // A tree of braft and brpc, which no package source has.
  braft: 'BRAFT_ROOT',
  // A `bao`, which neither Debian nor conda-forge has.
  openbao: 'QUORUMSHIFT_TEST_OPENBAO',
} as const;

export type Toolchain = keyof typeof toolchains;

/** Whether the toolchain is not available everywhere, so that even CI may skip its suites. */
export function mayBeMissing(toolchain: Toolchain): boolean {
  return ['braft', 'machines', 'openbao'].includes(toolchain);
}

/**
 * Whether the toolchain is missing, for `describe.skipIf(missing('go'))`. The call also declares
 * what the file needs, and nothing else is installed for it.
 * @throws Error in CI, where a skip would hide a hole
 */
export function missing(toolchain: Toolchain): boolean {
  const there = isPresent(toolchain);
  if (!there && areRequired() && !mayBeMissing(toolchain))
    throw new Error(`this suite needs ${toolchain}, which is not here`);
  return !there;
}

export function isPresent(toolchain: Toolchain): boolean {
  const variable = toolchains[toolchain];
  return variable === null ? isOnPath(toolchain) : process.env[variable] !== undefined;
}

/** The toolchains that the source of a test declares. */
export function toolchainsIn(source: string): Toolchain[] {
  return Object.keys(toolchains).filter((name): name is Toolchain =>
    source.includes(`missing('${name}')`),
  );
}

/** Whether a skip is an error. */
export function areRequired(): boolean {
  return process.env['CI'] === 'true' || process.env['QUORUMSHIFT_REQUIRE_TOOLCHAINS'] === '1';
}

export function isOnPath(program: string): boolean {
  return findOnPath(program) !== undefined;
}

/** Returns the full path of a program on the PATH, or undefined if it is not there. */
export function findOnPath(program: string): string | undefined {
  const directories = (process.env['PATH'] ?? '').split(delimiter).filter((path) => path !== '');
  return directories
    .map((directory) => join(directory, program))
    .find((path) => {
      try {
        accessSync(path, constants.X_OK);
        return true;
      } catch {
        return false;
      }
    });
}
