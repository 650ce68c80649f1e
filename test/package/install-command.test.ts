/** `npm run install-command` in a copy of the checkout that an ordinary user owns. */
import { execFile } from 'node:child_process';
import { appendFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';

const run = promisify(execFile);
const nobody = 65_534;

test(
  'installs a command without root, and again after a change',
  { timeout: timeLimits.journey },
  async () => {
    const clone = await mkdtemp(join(tmpdir(), 'my clone-'));
    onTestFinished(() => rm(clone, { recursive: true, force: true }));
    const names = (await readdir('.')).filter(
      (name) => !['.git', '.cache', 'native'].includes(name),
    );
    await run('cp', ['-a', ...names, clone]);
    const user = process.getuid?.() === 0 && { uid: nobody, gid: nobody };
    if (user) await run('chown', ['-R', `${nobody}:${nobody}`, clone]);
    const env = { PATH: process.env['PATH'], HOME: clone, NODE_ENV: 'production' };
    const install = (): Promise<unknown> =>
      run('npm', ['run', '--no-update-notifier', 'install-command', 'own-bin'], {
        cwd: clone,
        env,
        ...user,
      });
    const command = join(clone, 'own-bin', 'quorumshift');
    // As under sudo, whose PATH may have no Node.
    const help = async (): Promise<string> =>
      (await run(command, ['--help'], { cwd: '/', env: { PATH: '/nowhere' } })).stdout;

    await install();
    expect(await help()).toContain('Usage: quorumshift');
    await appendFile(join(clone, 'cli/program/first-page.ts'), "console.log('pulled');\n");
    await install();
    expect(await help()).toContain('pulled');

    await writeFile(command, 'another program');
    await expect(install()).rejects.toThrow('belongs to another installation');
    expect(await readFile(command, 'utf8')).toBe('another program');
  },
);
