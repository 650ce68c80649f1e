/** Starts real servers without each file that the agent asks for, each in a network of its own. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { hasVaultApi, programNames } from '../../../core/raft/programs.ts';
import { configurationOf, startCases } from '../../activities/preflight/start-cases.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';

const lacks = {
  consul: missing('consul'),
  nomad: missing('nomad'),
  vault: missing('vault'),
  openbao: missing('openbao'),
};

const newPair =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -keyout key -out cert';

describe.skipIf(missing('openssl') || !mayMount()).for(programNames)('%s', (program) => {
  test.skipIf(lacks[program]).for(startCases[program])(
    'fails to start only if it is refused: %s with %j %s [SITE-3]',
    async ([verdict, settings, variable]) => {
      const cwd = mkdtempSync(join(tmpdir(), 'quorumshift-start-'));
      onTestFinished(() => rmSync(cwd, { recursive: true }));
      execFileSync('openssl', newPair.split(' '), { cwd, stdio: 'ignore' });
      writeFileSync(join(cwd, 'a.hcl'), configurationOf(program, settings, cwd));
      const words = hasVaultApi(program) ? 'server -config' : 'agent -config';
      const script = `ip link set lo up; exec "$0" ${words}${program === 'consul' ? '-file' : ''} a.hcl 2>&1`;
      const absent = join(cwd, 'missing');
      const env = { PATH: process.env['PATH'], HOME: cwd, ...(variable && { [variable]: absent }) };
      const args = ['--net', 'sh', '-c', script, process.env[toolchains[program]] ?? ''];
      const server = spawn('unshare', args, { cwd, env });
      let output = '';
      server.stdout.on('data', (text) => (output += String(text)));
      const ended = once(server, 'close');
      onTestFinished(async () => void (server.kill('SIGKILL'), await ended));

      if (verdict === 'refused') {
        await eventually('its end', async () => server.exitCode !== null);
        await ended;
        expect(output).toContain(absent);
        return;
      }
      await eventually('its start', async () => /started!|agent running!/.test(output));
      const port = { consul: 8500, nomad: 4646, vault: 8200, openbao: 8200 }[program];
      const ask = ['-t', `${server.pid}`, '-n', 'curl', '-s', `127.0.0.1:${port}/v1/sys/health`];
      execFileSync('nsenter', ask, { env });
      expect(server.exitCode, output).toBeNull();
    },
  );
});
