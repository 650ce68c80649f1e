/** What a first run finds out by itself: credentials, the server's address, and obstacles. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { someCertificate } from '../setup/some-certificate.ts';
import { vaultAdapter } from '../../activities/members/adapters/vault-adapter.ts';
import { fitsOnlyInMemory, obstaclesIn, warningsIn } from '../../remote/machine-obstacles.ts';
import { inspectScript } from '../../remote/machine-scripts.ts';
import { findAccess } from '../../remote/machine/server-access.ts';
import { shellCredentials } from '../../remote/shell-credentials.ts';
import { uploadNeeds } from '../../remote/upload-needs.ts';
import { standIn, vault, type Answers } from '../activities/members/stand-in-server.ts';

test('options take precedence over variables, and those over ~/.vault-token', async () => {
  const HOME = await mkdtemp(join(tmpdir(), 'quorumshift-home-'));
  onTestFinished(() => rm(HOME, { recursive: true }));
  const certificate = someCertificate;
  await writeFile(join(HOME, '.vault-token'), 'stored');
  await writeFile(join(HOME, 'ca.pem'), `a private key\n${certificate}`);
  expect(await shellCredentials('vault', {}, { HOME, VAULT_CAPATH: HOME })).toEqual({
    secrets: { tokenFile: 'stored', caFile: certificate },
    sources: ['the token from ~/.vault-token', 'the CA from VAULT_CAPATH'],
  });
  const env = { HOME, VAULT_TOKEN: 'set' };
  expect((await shellCredentials('vault', {}, env)).secrets).toEqual({ tokenFile: 'set' });
  expect((await shellCredentials('vault', { tokenFile: 'given' }, env)).sources).toEqual([]);
  expect((await shellCredentials('nomad', {}, env)).sources).toEqual([]);
  await expect(
    shellCredentials('consul', {}, { CONSUL_CACERT: join(HOME, 'none') }),
  ).rejects.toThrow('CONSUL_CACERT cannot be read');
});

describe('the server’s API', () => {
  const find = (pid: number, url: string) => {
    const listeners = [{ host: '{{ "127.0.0.2" }}', port: Number(new URL(url).port) }];
    return findAccess(
      { program: 'vault' },
      { pid, cwd: '/', listeners, authorities: [], files: {} },
    );
  };
  const ask = async (answers: Answers) =>
    find(process.pid, (await standIn({ ...vault(), ...answers })).url);

  test('is at its own socket, although another process has the same port', async () => {
    const other = await standIn(vault());
    const { port } = new URL(other.url);
    const serve = `http.createServer((q, r) => r.end(JSON.stringify(${JSON.stringify(vault())}[q.url.slice(4).split('?')[0]]))).listen(${port}, '127.0.0.2', console.log)`;
    const server = spawn(process.execPath, ['-e', serve]);
    onTestFinished(() => void server.kill());
    await once(server.stdout, 'data');
    expect((await find(server.pid ?? 0, other.url)).access.url).toBe(`http://127.0.0.2:${port}`);
    expect(other.requests).toEqual([]);
  });

  test('may deny the token, and the policy is printed', async () => {
    await expect(ask({ 'sys/ha-status': [403, ''] })).rejects.toThrow(
      /VAULT_TOKEN.*\npath "sys\/ha-status"/,
    );
  });

  test.for(['', 'https://10.0.0.9:8201'])(
    'may redact its version, and give the leader’s address as %j',
    async (address) => {
      const servers = [1, 2].map((n) => ({
        node_id: `s${n}`,
        address: `s${n}:8201`,
        voter: true,
        leader: n === 2,
      }));
      const { access, cluster } = await ask({
        'sys/health': { initialized: true, sealed: false, version: '' },
        'sys/leader': {
          leader_cluster_address: address,
          raft_committed_index: 9,
          raft_applied_index: 9,
        },
        'sys/storage/raft/configuration': { data: { config: { servers } } },
        'sys/ha-status': {
          nodes: ['1.18.10', '1.18.9'].map((version) => ({
            api_address: '',
            cluster_address: '',
            version,
          })),
        },
      });
      expect(cluster.version).toEqual([1, 18, 9]);
      expect((await vaultAdapter(access).view()).leader).toBe('s2');
    },
  );
});

describe('a machine’s obstacles', () => {
  const needs = {
    platform: 'Linux x86_64',
    diskBytes: 2 ** 28,
    libraries: ['libc.so.6'],
    glibc: '2.28',
  };
  const fit =
    'Welcome\nplatform=Linux x86_64\nhas=systemd\nlibc=glibc 2.28\nlibrary=libc.so.6\ndirectory=/opt\n';

  test('are all named at once', () => {
    expect(obstaclesIn(fit, needs)).toEqual([]);
    expect(obstaclesIn('platform=Linux s390x', needs).join()).toContain('it is Linux s390x');
    const facts = `${fit.replace('systemd', 'agent')}lacks=tar\nflaw=noexec\nfree=10 4096\nusable=/srv`;
    expect(
      obstaclesIn(facts, { ...needs, glibc: '2.36', libraries: ['libnode.so.108'] }).join(),
    ).toMatch(
      /systemd.*agent.*tar.*needs 2\.36.*libnode.*noexec and has 40.* KiB free.*--remote-dir \/srv/,
    );
  });

  test('suggest no directory on the same full disk, and allow a trim from memory if that fits [SPACE-7]', () => {
    const facts = `${fit}free=0 4096\nusable=/srv\nfree:/srv=0 4096\n`;
    expect(obstaclesIn(facts, needs).join()).toContain('on another disk');
    const more = ['memory=900000 1024', 'memory=9000 1024', 'has=job', 'lacks=tar'];
    expect(more.filter((fact) => fitsOnlyInMemory(facts + fact, needs))).toEqual([more[0]]);
  });

  test.for([
    ['owner=0 drwxrwxrwx 0 /opt', true],
    ['owner=0 drwxrwsr-x 50 /usr/local', true],
    ['owner=0 drwxrwxr-x+ 0 /opt', true],
    ['owner=7 drwxr-xr-t 0 /opt', true],
    ['own=7 lrwxrwxrwx 0 /opt/quorumshift-migrate\nhas=job', true],
    ['owner=0 drwxrwxrwt 0 /opt', false],
    ['owner=0 drwxrwxr-x. 0 /opt', false],
    ['owner=0 lrwxrwxrwx 0 /opt', false],
    ['owner=0 drwxrwxrwx 0 /opt\nhas=job', false],
  ] as const)('include the permissions %j: %s', ([lines, isRefused]) => {
    expect(obstaclesIn(`${fit}has=runtime\n${lines}`, needs)).toHaveLength(Number(isRefused));
  });

  test('include a parent of --remote-dir that others may write', async () => {
    const parent = await mkdtemp(join(tmpdir(), 'quorumshift-open-'));
    onTestFinished(() => rm(parent, { recursive: true }));
    const script = inspectScript({ digest: 'none', directory: `${parent}/a` }, ['sh']);
    const facts = execFileSync('sh', ['-ec', `mkdir ${parent}/a; chmod 777 ${parent}; ${script}`]);
    expect(obstaclesIn(fit + facts.toString(), needs).join()).toContain(`chmod go-w ${parent}"`);
  });

  test('come with warnings about SELinux and fapolicyd', () => {
    const facts = `${fit}label=lib_t\nusable=/usr/local/share\nhas=fapolicyd`;
    expect(warningsIn(facts).join()).toMatch(
      /SELinux .* lib_t.*--remote-dir \/usr\/local\/share.*fapolicyd .*\.node/,
    );
  });

  test('do not include the libraries of a node that runs on it', async () => {
    const script = inspectScript({ digest: 'none', directory: '/tmp' }, ['sh', 'no-such-tool']);
    const found = obstaclesIn(
      execFileSync('sh', ['-ec', script]).toString(),
      await uploadNeeds([]),
    ).join();
    expect(found).toMatch(/lacks no-such-tool;.*changed by other users/);
    expect(found).not.toMatch(/glibc|libc\.so/);
  });
});
