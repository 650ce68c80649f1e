/** Two operators who know nothing of each other, and run only the commands that are printed. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { undoObstacles } from '../../../cli/migrate/undoing.ts';
import { HttpControlPlane } from '../../../client/http/http-control-plane.ts';
import { runCli } from '../../cli/run-cli.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { printedLift } from '../support/advised-resume.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const roles = { ann: 'approve', bob: 'operate' } as const;

describe.skipIf(missing('temporal'))('a decision [OPS-16]', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;
  const tokens = new Map<string, string>();

  beforeAll(async () => {
    const clusters = ['kv', 'back', 'left'];
    const shape = { machines: 1, clusters, withOneLeft: ['kv', 'left'], withPrograms: ['kv'] };
    fleet = await FleetEnvironment.create(shape);
    await fleet.run([...fleet.processes, 'api']);
    for (const [name, role] of Object.entries(roles)) {
      const made = await fleet.cli('token', 'create', name, '--role', role, '-o', 'json');
      tokens.set(name, (JSON.parse(made) as { readonly secret: string }).secret);
    }
    await fleet.cli('inventory', 'put', fleet.path('inventory.yaml'));
  });

  afterAll(() => fleet.close());

  /** @returns the exit code, a space, and the output. `root` is on the machine, without the API */
  async function as(who: keyof typeof roles | 'root', line: string): Promise<string> {
    const env =
      who === 'root'
        ? fleet.env
        : { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: tokens.get(who) };
    const { code, stdout, stderr } = await runCli(line.split(' '), { env });
    return `${code} ${stdout.toString('utf8')}${stderr}`;
  }

  const liftIn = (text: string): string => printedLift(text).join(' ');

  const untilStage = (cluster: string, stage: string) =>
    fleet.untilCluster(cluster, `n2 is ${stage}`, ({ members }) =>
      members.some((one) => one.member === 'n2' && one.stage === stage),
    );

  /** What a rerun of `migrate` does before it tries again. */
  const rerun = (cluster: string, answer: boolean): Promise<boolean> => {
    const { clusters: client, migrations } = fleet;
    const consent = { confirm: async () => answer, say: () => {} };
    return undoObstacles({ cluster, client, migrations, ...consent }, false);
  };

  test('a colleague’s plain resume lifts neither an operator’s pause of a member nor her stop of the fleet', async () => {
    const replica = { cluster: 'kv', member: 'n2' };
    const stopHook = await fleet.holdStop('kv');
    const files = await fleet.files({ finalize: 'manual' });
    await fleet.cli('fleet', 'start', 'prod', ...files, '--clusters', 'kv');
    await stopHook.reached();
    expect(await as('ann', 'pause kv/n2 --reason repair')).toMatch(/^0 /);
    await stopHook.release();
    const untilPaused = () =>
      fleet.untilReplica(replica, 'its pause', ({ waiting }) => waiting?.kind === 'paused');
    const { phase } = await untilPaused();
    expect(await as('ann', 'fleet stop prod --reason errors')).toMatch(/^0 /);

    const answer = await as('bob', 'fleet resume prod');
    expect(answer).toMatch(/^8 .*still stopped: ann .*errors.*still paused: ann .*repair/s);
    expect((await fleet.client.status('prod')).status?.stage).toBe('stopped');
    expect(await as('bob', liftIn(answer))).toMatch(/^0 .*lifted: ann stopped.*still paused/s);
    await fleet.untilCluster('kv', 'the stop is lifted', ({ paused }) => !paused);
    expect(await as('bob', 'resume kv/n2')).toMatch(/^8 .*still paused: ann .*kv\/n2 is down/s);
    expect(await untilPaused()).toMatchObject({ phase });

    expect(await as('ann', 'resume kv/n2')).toMatch(/^0 .*lifted: ann paused/s);
    await fleet.until('prod', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
    expect(await as('bob', 'fleet rollback prod --dry-run')).toBe(
      '0 nothing was changed; the rollback stops and restarts this serving node: kv/n2\n',
    );
    expect(await as('ann', 'fleet finalize prod --yes')).toMatch(/^0 /);
    expect(await fleet.outcome('prod')).toBe('finalized');
  });

  test('an operator’s rollback of a member stays in force when a colleague lifts his own pause of the cluster', async () => {
    await fleet.startCluster('back');
    await fleet.untilCluster('back', 'all soak', ({ waiting }) => waiting?.kind === 'finalize');
    expect(await as('bob', 'cluster pause back --reason lunch')).toMatch(/^0 /);
    expect(await as('ann', 'rollback back/n2 --reason slow')).toMatch(/^0 /);
    await untilStage('back', 'rolled-back');

    const next = /^next .*/m.exec(await as('bob', 'cluster status back'))?.[0] ?? '';
    expect(await as('bob', liftIn(next))).toMatch(/^0 .*lifted: bob paused.*still rolled back/s);
    await fleet.untilCluster('back', 'the pause is lifted', ({ paused }) => !paused);
    const answer = await as('bob', 'cluster resume back');
    expect(answer).toMatch(/^8 .*ann rolled back\/n2 back: slow/s);
    expect(await as('bob', liftIn(answer))).toMatch(/^3 .*approve/s);
    expect(await rerun('back', false)).toBe(false);
    expect(await as('bob', 'cluster status back')).toContain('ann rolled back/n2 back: slow');
    expect((await fleet.primaries('back'))[1]).toBe(fleet.sources('back')[1]);

    expect(await as('ann', liftIn(answer))).toMatch(/^0 .*undone: ann rolled/s);
    await untilStage('back', 'soaking');
    await as('ann', 'cluster rollback back --member n2');
    await untilStage('back', 'rolled-back');
    expect(await rerun('back', true)).toBe(true);
    await untilStage('back', 'soaking');
  });

  test('an abandoned member continues only after a request that lifts the abandon explicitly', async () => {
    const replica = { cluster: 'left', member: 'n2' };
    const abandon = async (): Promise<void> => {
      await untilStage('left', 'soaking');
      expect(await as('ann', 'abandon left/n2 --reason doubt')).toMatch(/^0 /);
      expect(await fleet.migrations.result(replica)).toMatchObject({ outcome: 'abandoned' });
      await untilStage('left', 'failed');
    };
    await fleet.startCluster('left');
    for (const [who, line] of [
      ['root', `resume left/n2 --from-record --state-dir ${fleet.path('state', 'm1')}`],
      ['root', 'orphans left/n2 --host m1 --resume'],
      ['ann', 'orphans left/n2 --resume'],
    ] as const) {
      await abandon();
      const refusal = await as(who, line);
      expect(refusal).toMatch(/^(8|10) .*ann\s+abandoned\s+it:\s+doubt/s);
      expect(await as(who, liftIn(refusal))).toMatch(/^0 /);
    }

    await abandon();
    const { migrations } = new HttpControlPlane({
      url: fleet.apiUrl,
      token: tokens.get('ann') ?? '',
    });
    const refusal = await migrations.resumeFromRecord(replica).then(() => 'continued', String);
    expect(await as('ann', liftIn(refusal))).toMatch(/^0 /);

    await abandon();
    expect(await rerun('left', false)).toBe(false);
    expect(await rerun('left', true)).toBe(true);

    await abandon();
    await as('ann', 'cluster rollback left');
    await fleet.untilCluster('left', 'its rollback waits', ({ waiting, actions }) => {
      return waiting !== null && waiting.kind !== 'member' && actions.includes('resume');
    });
    const record = await fleet.storeOf('left', 'n2').read();
    expect(record?.primary.uris.log).toBe(fleet.target('left', 'n2'));
    expect(await as('ann', liftIn(await as('ann', 'cluster status left')))).toMatch(/^0 /);
    expect((await fleet.clusters.result('left')).members).toMatchObject({ n2: 'rolled-back' });
  });
});
