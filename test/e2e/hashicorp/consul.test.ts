import { readdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';

const policy = `compact: true
minReclaimable: 6MiB
stopLeader: true
soakSeconds: 0
finalize: auto
replica: { deleteSource: true }`;

test.skipIf(missing('temporal') || missing('openssl') || missing('consul'))(
  'a weekly schedule compacts Consul when that is worth it, and leaves nothing behind',
  { timeout: 600_000 },
  async () => {
    const environment = await ServerEnvironment.start('consul');
    const { servers, files } = environment;
    const pids = () => Promise.all(members.map((member) => servers.pidOf(member)));
    await writeFile(environment.path('rollout/policy.yaml'), policy);
    await environment.succeed([
      'schedule',
      'create',
      'weekly',
      '--fleet=all',
      '--cron=0 3 * * 0',
      ...files,
    ]);

    for (const [week, hasGrown] of [true, false, true].entries()) {
      if (hasGrown) await servers.bloat();
      const before = await pids();
      const plan = await environment.succeed(['cluster', 'plan', 'consul', ...files]);
      expect(plan.match(/used, .* reclaimable/g), plan).toHaveLength(3);
      await environment.succeed(['schedule', 'trigger', 'weekly']);
      const notice = await environment.endNotice(week);
      const status = await environment.succeed(['cluster', 'status', 'consul']);
      const ofMember = hasGrown ? /MiB freed, downtime \d/g : /below the threshold of 6.0 MiB/g;
      expect(status.match(ofMember), status).toHaveLength(3);
      expect(notice).toMatch(hasGrown ? /finalized; .* MiB freed, longest downtime/ : /finalized$/);
      expect((await pids()).filter((pid) => before.includes(pid))).toHaveLength(hasGrown ? 0 : 3);
    }
    for (const member of members) {
      expect((await readdir(dirname(servers.raftDir(member)))).join()).not.toContain('quorumshift');
    }
    await servers.stopWriting();
    await servers.checkWrites();
  },
);
