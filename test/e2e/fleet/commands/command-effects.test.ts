/** Every command that changes a run or a schedule has its effect, directly and through the API. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { commands } from '../../../cli/command-parser.ts';
import { runCli } from '../../../cli/run-cli.ts';
import { freePort } from '../../../setup/free-ports.ts';
import { isExhaustive } from '../../../setup/sampling.ts';
import { timeLimits } from '../../../setup/time-limits.ts';
import { missing } from '../../../setup/toolchain.ts';
import { eventually } from '../../support/eventually.ts';
import { FleetEnvironment } from '../fleet-environment.ts';
import { clusters, journeys } from './journeys.ts';

/** The other commands that reach Temporal or the API. */
const withoutCase = {
  onlyRead: [
    'plan',
    'status',
    'list',
    'doctor',
    'orphans',
    'audit list',
    'inventory diff',
    'inventory discover',
    'inventory get',
    'cluster plan',
    'cluster status',
    'cluster list',
    'fleet plan',
    'fleet status',
    'fleet list',
    'fleet health',
    'freeze list',
    'schedule list',
    'schedule plan',
    'report',
    'schedule show',
  ],
  runServices: ['setup', 'agent', 'control', 'api'],
  // Neither uses the API. e2e/machines/enroll and e2e/fleet/lost-databases test their effects.
  needTheStore: ['enroll', 'fleet pin'],
  // It does not use the API either. e2e/fleet/upgrade tests its effect.
  endsARelease: ['downgrade'],
};

test('every command that may change a run or a schedule has a case', () => {
  const cases = Object.values(journeys).flat();
  const lacking = [...commands]
    .filter(([, { options }]) =>
      options.some(({ long }) => long === '--api' || long === '--address'),
    )
    .map(([name]) => name)
    .filter((name) => !cases.some(({ line }) => `${line} `.startsWith(`${name} `)));
  expect(lacking.toSorted()).toEqual(Object.values(withoutCase).flat().toSorted());
});

describe.runIf(isExhaustive && !missing('temporal')).each(['directly', 'with --api'])(
  '%s',
  (way) => {
    let fleet: FleetEnvironment;
    let connection: { readonly args: readonly string[]; readonly env: NodeJS.ProcessEnv };

    beforeAll(async () => {
      fleet = await FleetEnvironment.create({ machines: 1, clusters, withOneLeft: clusters });
      await fleet.run();
      connection = { args: [], env: fleet.env };
      if (way === 'directly') return;
      await fleet.run(['api']);
      const created = await fleet.cli('token', 'create', 'ci', '--role', 'admin', '-o', 'json');
      const { secret } = JSON.parse(created) as { readonly secret: string };
      const env = {
        QUORUMSHIFT_API_TOKEN: secret,
        TEMPORAL_ADDRESS: `127.0.0.1:${await freePort()}`,
      };
      connection = { args: ['--api', fleet.apiUrl], env };
    });

    afterAll(() => fleet.close());

    test.for(Object.entries(journeys))(
      'each command has its effect on %s',
      { timeout: timeLimits.journey },
      async ([, cases]) => {
        for (const { prepare, line, more, holds, needsApi } of cases) {
          if (needsApi && way === 'directly') continue;
          await prepare?.(fleet);
          expect(await holds(fleet), `the effect of "${line}" beforehand`).toBe(false);
          const words = line.split(' ').map((word) => word.replace('{root}', fleet.root));
          words.push(...((await more?.(fleet)) ?? []));
          const { code, stderr } = await runCli([...words, ...connection.args], connection);
          expect(code, `${line}: ${stderr}`).toBe(0);
          await eventually(`the effect of "${line}"`, () => holds(fleet)).catch(
            async (cause: unknown) => {
              const seen = [
                ...(await fleet.notices()),
                await fleet.cli('audit', 'list'),
                fleet.log,
              ];
              throw new Error(`"${line}" had no effect:\n${seen.join('\n')}`, { cause });
            },
          );
        }
      },
    );
  },
);
