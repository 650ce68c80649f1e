/** A single migration whose node fails on its target, with a hook that traces its token. */
import { readFile } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { replicaText, replicaWorkflowId } from '../../../core/ids.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment, statusOf } from '../support/migration-environment.ts';
import { runCli } from '../support/run-cli.ts';

const token = 'hvs.s3cret';

test.skipIf(missing('temporal')).for([
  { options: [], isRescued: true, ends: 'rolled-back' },
  { options: ['--no-undo-failed-start', '--no-rescue'], isRescued: false, ends: 'failed' },
])(
  'a resumed migration with the options $options is $ends when its start hook fails, and the hook’s secret appears only in its output file [AVAIL-3] [OPS-7] [OPS-16]',
  { timeout: timeLimits.journey },
  async ({ options, isRescued, ends }) => {
    const script = `set -x; token=${token}; [ "$QUORUMSHIFT_DIRECTION" = back ]`;
    const environment = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hooks: () => ({ start: { exec: ['/bin/sh', '-c', script] } }),
    });
    onTestFinished(() => environment.close());
    const { client, replica, host, store, temporal } = environment;
    const [name, run] = [
      replicaText(replica),
      temporal.workflow.getHandle(replicaWorkflowId(replica)),
    ];
    const cli = async (...args: string[]): Promise<void> => {
      const { code, stderr } = await runCli(environment, args);
      expect(code, stderr).toBe(0);
    };
    const waits = (kind: string) =>
      eventually(`it waits: ${kind}`, async () => {
        const status = await statusOf(client, replica);
        return status.waiting?.kind === kind && status;
      });
    const sides = ['--source', await environment.unpack('node-killed', 'a')];
    sides.push('--target', environment.uri('sqlite', 'b'), '--host', host);
    await environment.start('agent');
    await cli('start', name, ...sides, '--approval=manual', '--allow=unchecked-group', ...options);
    await waits('approval');
    await run.terminate('a test');
    await cli('resume', name, '--if-interrupted');
    const { view, mayBeRescued = false } = await waits('approval');
    expect(mayBeRescued).toBe(isRescued);
    await cli('approve', name, '--proof', view?.proof?.digest ?? '');

    const reason =
      ends === 'failed'
        ? (await waits('failed')).waiting?.reason
        : await client.result(replica).then((it) => (it.outcome === ends ? it.reason : null));
    const [, file = ''] = /start hook .* exit code 1; .*"sudo cat (.*?)"/.exec(reason ?? '') ?? [];
    expect(await readFile(file, 'utf8')).toContain(`token=${token}`);
    const { record, journal } = store.directory;
    const elsewhere = [
      JSON.stringify(await client.status(replica)),
      JSON.stringify(await run.fetchHistory(), (_, value: unknown) =>
        value instanceof Uint8Array ? Buffer.from(value).toString() : value,
      ),
      environment.log,
      ...(await Promise.all([record, journal].map((path) => readFile(path, 'utf8')))),
    ];
    expect(elsewhere.filter((text) => text.includes(token))).toEqual([]);
    if (ends === 'failed') await client.abandon(replica, 'a test');
  },
);
