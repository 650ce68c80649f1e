/** The agent's runtime for a server that cannot run this Node, from a mirror on loopback. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { machine, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { agentNotes } from '../../cli/migrate/text/agent-text.ts';
import { libraryObstacles } from '../../remote/machine-obstacles.ts';
import { agentPackages } from '../../remote/runtime/agent-packages.ts';
import { architectures, ownRuntime } from '../../remote/runtime/agent-runtime.ts';
import { packArchive } from '../../remote/runtime/archives.ts';
import { elfNeeds } from '../../remote/runtime/elf-needs.ts';
import { lockedArchive, type LockedPackage } from '../../remote/runtime/locked-packages.ts';
import {
  officialNode,
  rejectNode,
  requireNodeArchives,
} from '../../remote/runtime/official-node.ts';
import { runsNode, uploadChoice } from '../../remote/upload-choice.ts';
import { officialNeeds } from '../../remote/upload-needs.ts';
import { mirrorVariables, startMirror, type Mirror } from './mirror.ts';

const [, arm64] = architectures;
const build = `node-${process.version}-linux-arm64`;

let directory = '';
let mirror: Mirror;
let env: NodeJS.ProcessEnv = {};
let lines: string[] = [];
const say = (line: string): void => void lines.push(line);

beforeEach(async () => {
  [directory, lines] = [await mkdtemp(join(tmpdir(), 'quorumshift-runtimes-')), []];
  mirror = await startMirror(directory);
  const own = { PATH: process.env['PATH'], HOME: directory, QUORUMSHIFT_CACHE: `${directory}/own` };
  env = { ...own, ...mirrorVariables(mirror.url) };
});

afterEach(async () => {
  mirror.server.close();
  await rm(directory, { recursive: true });
});

async function put(path: string, bytes: Buffer | string): Promise<string> {
  await mkdir(dirname(join(directory, path)), { recursive: true });
  await writeFile(join(directory, path), bytes);
  return join(directory, path);
}

/** The header of an ELF file without segments. */
function program(elfMachine: number): Buffer {
  const bytes = Buffer.alloc(64);
  bytes.write('\x7fELF\x02\x01', 'latin1');
  bytes.writeUInt16LE(elfMachine, 18);
  return bytes;
}

/** @returns the archive's path */
async function publish(bytes: Buffer = program(arm64.elfMachine), hash?: string): Promise<string> {
  const archive = await packArchive([{ name: `${build}/bin/node`, bytes, isExecutable: true }]);
  const listed = hash ?? createHash('sha256').update(archive).digest('hex');
  const sums = `${'1'.repeat(64)}  ${build}.tar.xz\n${listed}  ${build}.tar.gz\n`;
  await put(`dist/${process.version}/SHASUMS256.txt`, sums);
  return put(`dist/${process.version}/${build}.tar.gz`, archive);
}

describe('the official Node', () => {
  test('is downloaded once, through redirects, and no message has the mirror’s password', async () => {
    await publish();
    env['NODEJS_ORG_MIRROR'] = `${mirror.url.replace('//', '//me:secret@')}/moved/dist/`;
    const { node, source } = await officialNode(arm64, { env, say });
    expect(await readFile(node)).toEqual(program(arm64.elfMachine));
    expect(source).toContain(`${mirror.url}/moved/dist/${process.version}/${build}.tar.gz`);
    expect([...lines, source].join()).not.toContain('secret');
    mirror.requests.length = 0;
    expect(await officialNode(arm64, { env, say })).toMatchObject({ node, source });
    expect(mirror.requests).toEqual([]);
  });

  test('comes through the proxy, unless that is ruled out', async () => {
    await publish();
    const proxied = { ...env, NODEJS_ORG_MIRROR: 'http://mirror.invalid/dist' };
    await officialNode(arm64, { env: { ...proxied, HTTP_PROXY: mirror.url }, say });
    expect(mirror.requests).toContain(
      `http://mirror.invalid/dist/${process.version}/${build}.tar.gz`,
    );

    await rm(`${directory}/own`, { recursive: true });
    const tunnels: unknown[] = [];
    mirror.server.on('connect', ({ url }, socket) => {
      tunnels.push(url);
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    });
    const secure = { ...env, NODEJS_ORG_MIRROR: 'https://mirror.invalid', HTTPS_PROXY: mirror.url };
    await expect(officialNode(arm64, { env: secure, say })).rejects.toThrow(
      /with HTTPS_PROXY set.*403/,
    );
    expect(tunnels).toEqual(['mirror.invalid:443']);
    const excepted = { ...env, http_proxy: 'http://127.0.0.1:1', NO_PROXY: 'other, 127.0.0.1' };
    await officialNode(arm64, { env: excepted, say });
  });

  test.for([
    [
      'has another hash',
      (): Promise<string> => publish(undefined, '0'.repeat(64)),
      /SHA-256 \w+, and .* has 0{64}/,
    ],
    ['is for another architecture', () => publish(program(62)), /has no .*bin\/node for that/],
    ['is not there', async () => {}, /SHASUMS256.txt responded with status 404/],
    ['is unreachable', async (): Promise<void> => void mirror.server.close(), /ECONNREFUSED/],
  ] as const)('is refused if it %s', async ([, prepare, reason]) => {
    await prepare();
    const found = await uploadChoice({ env, say })('platform=Linux aarch64');
    expect(found).toEqual([expect.stringMatching(reason)]);
    expect(found).toEqual([expect.stringMatching(/NODEJS_ORG_MIRROR.*--node-archive/)]);
    expect(existsSync(`${directory}/own`)).toBe(false);
  });

  test('may be a file, which is checked if the hashes are beside it, and then cached', async () => {
    const nodeArchives = [await publish(undefined, '0'.repeat(64))];
    await expect(officialNode(arm64, { env, say, nodeArchives })).rejects.toThrow('has 00000');
    await rm(join(directory, 'dist', process.version, 'SHASUMS256.txt'));
    const { source } = await officialNode(arm64, { env, say, nodeArchives });
    expect(source).toContain('without a SHASUMS256.txt');
    expect(await officialNode(arm64, { env, say })).toMatchObject({ source });
    expect(mirror.requests).toEqual([]);
    await writeFile(nodeArchives[0] ?? '', 'a web page');
    await expect(officialNode(arm64, { env, say, nodeArchives })).rejects.toThrow('be unpacked');
    expect(() => requireNodeArchives([`${build}.tar.xz`])).toThrow(`${build}.tar.gz`);
    expect(() => requireNodeArchives([`/none/${build}.tar.gz`])).toThrow('does not exist');
  });

  test('is not downloaded for a server that could not run it', async () => {
    const choose = uploadChoice({ env, say });
    expect(await choose('platform=Linux s390x')).toEqual([expect.stringContaining('or arm64')]);
    expect(await choose('platform=Linux aarch64\nlibc=glibc 2.17')).toEqual([
      'it has glibc 2.17, and the agent needs 2.28; upgrade the machine',
    ]);
    expect(mirror.requests).toEqual([]);
  });

  test('replaces a local Node whose libraries the server lacks', async () => {
    const facts = `platform=Linux ${machine()}\nlibrary=libstdc++.so.6`;
    expect(await uploadChoice({ env, say })(facts)).toEqual([expect.stringContaining('404')]);
  });

  test('is preferred to a distribution’s, whose libraries may be too old there', () => {
    const needs = { machine: 62, glibc: '2.28', hasOwnPaths: false, libraries: ['libc.so.6'] };
    const shared = { ...needs, libraries: ['libc.so.6', 'libcrypto.so.3'] };
    const facts = 'library=libc.so.6\nlibrary=libcrypto.so.3';
    expect(
      [needs, shared, { ...needs, hasOwnPaths: true }].map((one) => runsNode(facts, one)),
    ).toEqual(['yes', 'perhaps', 'no']);
    expect(runsNode('library=libc.so.6', shared)).toBe('no');
  });

  test('is taken from a given file even if this Node would do', async () => {
    const nodeArchives = [await put(`node-${process.version}-linux-${process.arch}.tar.gz`, 'x')];
    const found = await uploadChoice({ env, say, nodeArchives })(`platform=Linux ${machine()}`);
    expect(found).toEqual([expect.stringContaining('cannot be unpacked')]);
  });

  test('is downloaded again after it has failed on a server', async () => {
    await publish();
    expect(await rejectNode(await officialNode(arm64, { env, say }))).toContain(mirror.url);
    const good = Buffer.concat([program(arm64.elfMachine), Buffer.from('good')]);
    await publish(good);
    expect(await readFile((await officialNode(arm64, { env, say })).node)).toEqual(good);
    const own = { ...arm64, node: await put('node', 'own') };
    expect([await rejectNode(own), existsSync(own.node)]).toEqual([
      expect.stringContaining('--node-archive'),
      true,
    ]);
  });

  test('is refused if the list of hashes names only other files', async () => {
    const hash = createHash('sha256')
      .update(await readFile(await publish()))
      .digest('hex');
    await put(`dist/${process.version}/SHASUMS256.txt`, `${hash}  ${build}.tar.gz.sig\n`);
    await expect(officialNode(arm64, { env, say })).rejects.toThrow('has none for it');
  });

  test('needs libatomic since Node 25, so another build of that is not advised', () => {
    const facts = 'library=libstdc++.so.6';
    expect(libraryObstacles(facts, officialNeeds('24.9.0'))).toEqual([]);
    for (const isOfficial of [true, false])
      expect(libraryObstacles(facts, { ...officialNeeds('25.0.0'), isOfficial })).toEqual([
        expect.stringMatching(/libatomic.so.1.*install that there, or .* Node 24/),
      ]);
  });
});

test('a program’s libraries are read as the loader reads them', async () => {
  const { libraries, glibc } = await elfNeeds(process.execPath);
  expect(libraries).toContain('libc.so.6');
  const loaded = execFileSync('ldd', [process.execPath], { encoding: 'utf8' });
  expect(libraries.filter((name) => !loaded.includes(`${name} =>`))).toEqual([]);
  expect(glibc).toMatch(/^2\.\d+$/);
  expect(await elfNeeds('/bin/sh')).toMatchObject({ hasOwnPaths: false });
  expect(await elfNeeds('package.json')).toMatchObject({ machine: null, libraries: [] });
});

describe('native packages', () => {
  test('are this installation’s for its own architecture, and otherwise the lockfile’s', () => {
    expect(agentPackages(ownRuntime()).absent.size).toBe(0);
    const other = architectures.find(({ arch }) => arch !== process.arch) ?? arm64;
    const { installed, absent } = agentPackages(other);
    expect([...absent.values()].map(({ name }) => name).toSorted()).toEqual([
      `@antoniomuso/lz4-napi-linux-${other.arch}-gnu`,
      `@koromix/koffi-linux-${other.arch}`,
      `@libsql/linux-${other.arch}-gnu`,
      `@napi-rs/blake-hash-linux-${other.arch}-gnu`,
      `@node-rs/crc32-linux-${other.arch}-gnu`,
    ]);
    expect([...installed.keys()].join()).not.toContain(`linux-${process.arch}`);
  });

  test('come through npm, without their scripts, and must have the lockfile’s hash', async () => {
    const scripts = { prepack: `touch ${directory}/ran`, prepare: `touch ${directory}/ran` };
    const names = { name: '@some/binary', version: '1.0.0' };
    const bytes = Buffer.from(JSON.stringify({ ...names, scripts }));
    const archive = await packArchive([
      { name: 'package/package.json', bytes, isExecutable: false },
    ]);
    const integrity = `sha512-${createHash('sha512').update(archive).digest('base64')}`;
    const locked: LockedPackage = { ...names, integrity, os: ['linux'], cpu: ['arm64'] };
    await expect(lockedArchive(locked, { env, say })).rejects.toThrow(
      /@some\/binary@1.0.0, but npm cannot get it: 404.*npm_config_registry/,
    );
    await put('packages/@some/binary@1.0.0.tgz', archive);
    await expect(lockedArchive({ ...locked, integrity: 'sha512-x' }, { env, say })).rejects.toThrow(
      'the lockfile has sha512-x',
    );
    expect(await lockedArchive(locked, { env, say })).toEqual(archive);
    expect(lines.at(-1)).toContain(`with npm, from ${mirror.url}/npm/`);
    expect(existsSync(`${directory}/ran`)).toBe(false);
    mirror.server.close();
    expect(await lockedArchive(locked, { env, say })).toEqual(archive);
  });
});

test('the plan names what was downloaded', () => {
  const needs = { ...officialNeeds(), platform: 'Linux aarch64', diskBytes: 0 };
  const base = { bytes: Buffer.alloc(0), digest: '0', needs };
  const own = { ...base, contents: { runtime: ownRuntime(), fetched: [] } };
  const runtime = { ...arm64, node: 'node', source: 'a mirror' };
  const other = { ...base, contents: { runtime, fetched: ['a@1'] } };
  const machines = [own, other, other].map((upload, i) => ({ name: `m${i}`, upload }));
  expect(agentNotes(machines)).toEqual([
    expect.stringMatching(/aarch64 \(m1, m2\).*from a mirror.*a@1/s),
  ]);
});
