/** Follows docs/operate/upgrade.md after Temporal has lost its database, and touches no agent. */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { SearchAttributes } from '../../../client/temporal/search-attributes.ts';
import { searchAttributeNames } from '../../../core/temporal/search-attributes.ts';
import { runCli } from '../../cli/run-cli.ts';
import { freePort } from '../../setup/free-ports.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { KillableServer } from '../../soak/killable-server.ts';
import { eventually } from '../support/eventually.ts';
import { ReadyProcesses } from '../support/ready-processes.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const namespace = 'storage';
const patience = { limitMs: timeLimits.journey };

test.skipIf(missing('temporal'))(
  'a rollout continues when its namespace is created again, and no process hangs meanwhile [OPS-1]',
  { timeout: timeLimits.longJourney },
  async () => {
    const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
    const server = await KillableServer.start(bin, namespace);
    const shape = { machines: 2, clusters: ['a'], withPrograms: ['a'], server };
    const fleet = await FleetEnvironment.create(shape);
    const others = new ReadyProcesses();
    onTestFinished(async () => {
      await others.killAll();
      await fleet.close();
    });
    await fleet.run(['control', 'm1', 'api']);
    const port = await freePort();
    const metrics = ['--metrics-port', `${port}`];
    await others.start('m2', ['agent', '--config', fleet.path('m2.json'), ...metrics], fleet.env);
    const idle = {
      host: 'idle',
      stateDir: fleet.path('idle'),
      roots: [fleet.path('idle')],
      signing: { enforce: false },
    };
    await writeFile(fleet.path('idle.json'), JSON.stringify(idle));
    await others.start('idle', ['agent', '--config', fleet.path('idle.json')], fleet.env);
    await writeFile(
      fleet.path('dev.json'),
      JSON.stringify({ ...idle, host: 'dev', stateDir: fleet.path('dev') }),
    );
    const hold = await fleet.holdStop('a');
    await fleet.startCluster('a', { finalize: 'per-cluster' });
    await hold.reached();

    const dev = new ReadyProcesses();
    onTestFinished(() => dev.killAll());
    const control = ['--control-config', fleet.path('control.json')];
    await dev.start(
      'dev',
      ['dev', '--config', fleet.path('dev.json'), ...control, '--api-port', '0'],
      fleet.env,
    );
    await eventually('the API of dev', async () => dev.hasPrinted('the API is ready'));

    await server.kill();
    await server.restart({ emptied: true, namespace: 'default' });
    const cause = `has stopped: Namespace ${namespace} is not found`;
    const haveFailed = async () =>
      fleet.exitCode('control') !== null &&
      ['m1', 'm2', 'idle'].every((host) =>
        [fleet, others].some((one) =>
          [`${host} ${cause}`, `${host}-control ${cause}`].some((text) => one.hasPrinted(text)),
        ),
      );
    await eventually('the failure of every worker', haveFailed, patience).catch(
      (error: unknown) => {
        throw new Error(`${fleet.log}\n${others.log}`, { cause: error });
      },
    );
    expect(fleet.hasPrinted('This is a bug')).toBe(false);
    expect(fleet.hasPrinted('Check that Temporal has the namespace')).toBe(true);
    const readiness = () => fetch(`${fleet.apiUrl}/readyz`).then(({ status }) => status);
    expect(await readiness()).toBe(503);
    await eventually('the end of dev', async () => dev.exitCode('dev') !== null);
    expect(dev.log).toContain('Check that Temporal has the namespace');
    const known = new SearchAttributes(fleet.temporal);
    expect(await known.ours()).toEqual([]);
    others.signal('idle', 'SIGTERM');
    await eventually('a clean stop while it waits', async () => others.exitCode('idle') === 0);
    await hold.release();

    const temporal = (...args: string[]) =>
      promisify(execFile)(bin, ['operator', ...args, '--address', server.address, '-n', namespace]);
    await temporal('namespace', 'create');
    const attributes = searchAttributeNames.flatMap((name) => [
      '--name',
      name,
      '--type',
      'Keyword',
    ]);
    await eventually('the search attributes', () =>
      temporal('search-attribute', 'create', ...attributes).catch(() => null),
    );
    // As its unit would.
    await fleet.run(['control']);
    const { code, stderr } = await runCli(['orphans', '--resume'], { env: fleet.env });
    expect(code, stderr).toBe(0);
    await fleet.untilCluster('a', 'its end', ({ outcome }) => outcome === 'finalized');
    expect(await fleet.primaries('a')).toEqual(fleet.targets('a'));
    expect(await readiness()).toBe(200);
    expect(await known.ours()).toEqual(searchAttributeNames);
    const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    expect(page).toMatch(/^quorumshift_worker_ready 1$[^]*^temporal_activity_execution/m);
  },
);
