/** Logins through a jump host, with the real ssh and sshd. */
import { resolve } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import type { Machine } from './machine.ts';
import { Network } from './network.ts';

/** Runs three scripts. Its connection to the machine in `argv` lasts until a login is dropped. */
const program = `
  import { once } from 'node:events';
  import { connect } from 'node:net';
  import { Logins } from '${resolve('dist/remote/logins.js')}';
  const held = process.argv[1] && connect(22, process.argv[1]);
  if (held) await once(held, 'data');
  const say = (line) => (console.log(line), held.destroy());
  const logins = new Logins('admin@server', { say, shares: true });
  logins.pauses = [1, 5];
  for (const word of 'abc')
    console.log((await logins.run('echo ' + word, { limitSeconds: 60 })).output.trim());
  await logins.disconnect();
  process.exit();`;

describe.skipIf(missing('machines'))('logins', { timeout: timeLimits.journey }, () => {
  let network: Network;
  let server: Machine;
  const run = (held = '') =>
    network.operator.run(`${process.execPath} --input-type=module -e "$(cat)" ${held}`, program);

  beforeAll(async () => {
    network = await Network.start(['server', 'jump'], {});
    [server] = network.machines as [Machine];
    for (const machine of network.machines) {
      await machine.run('echo MaxStartups 1 >>/etc/ssh/sshd_config; systemctl restart ssh');
    }
    await network.operator.run(`printf 'Host server\\nProxyJump admin@jump\\n' >>ssh_config`);
  }, timeLimits.journey);
  afterAll(() => network.close());

  test.for(['server', 'jump'])('one that MaxStartups of the %s drops is repeated', async (name) => {
    expect(await run(name)).toMatch(/trying again in 1 s\na\nb\nc$/);
  });

  test('the operator’s ControlMaster yes still costs only one', async () => {
    const settings = 'ControlMaster yes\\nControlPath master-%%h\\nControlPersist 10\\n';
    await network.operator.run(`printf '${settings}' >>ssh_config`);
    const logins = async () =>
      Number(await server.run('journalctl --sync; journalctl -u ssh | grep -c Accepted || true'));
    const before = await logins();
    expect(await run()).toBe('a\nb\nc');
    expect(await logins()).toBe(before + 1);
  });
});
