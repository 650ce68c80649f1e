/** No agent runs, so a rollout lasts until it is abandoned. */
import { randomUUID } from 'node:crypto';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { fleetSubjects } from '../../../client/health/fleet-subjects.ts';
import { keepChecking } from '../../../client/health/keep-checking.ts';
import type { ScheduleReport } from '../../../client/temporal/schedule-client.ts';
import { hasCode } from '../../../core/errors.ts';
import { scheduleId } from '../../../core/ids.ts';
import { quiet } from '../../../core/log.ts';
import { controlConfigSchema } from '../../../schemas/control-config.ts';
import { seededRandom } from '../../../storage/testing/seeded-random.ts';
import { isExhaustive, seed } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { apply, firstRun, randomCommand, type Model, type Settings } from './model.ts';
import { Operator } from './operator.ts';

const rare: Settings = {
  when: { cron: ['0 4 29 feb *'] },
  timeZone: 'UTC',
  overlap: 'buffer-one',
  paused: false,
  note: '',
};
const seeds = Array.from({ length: isExhaustive ? 10 : 1 }, (_, i) => seed + i);

describe.skipIf(missing('temporal'))('a schedule [OPS-13]', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;
  let operator: Operator;

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 1, clusters: ['busy', 'a'] });
    await fleet.run(['control', 'api']);
    operator = await Operator.of(fleet);
    await startByHand('busy');
    await createBadSchedules();
  });

  afterAll(async () => {
    await operator.editor.store.close();
    await fleet.close();
  });

  const handleOf = (name: string) => fleet.temporal.schedule.getHandle(scheduleId(name));
  const startByHand = async (name: string) =>
    fleet.cli('fleet', 'start', name, ...(await fleet.files({})), '--clusters', name);
  const untilRuns = (name: string, states: string[]) =>
    expect
      .poll(async () => (await operator.direct.describe(name)).recent.map(({ state }) => state))
      .toEqual(states);
  const shown = (name: string, via: 'direct' | 'api' = 'direct'): Promise<ScheduleReport | null> =>
    operator[via].describe(name).catch((error: unknown) => {
      if (hasCode(error, 'schedule.not-found')) return null;
      throw error;
    });

  /** A run is named after its second. */
  async function nextSecond(): Promise<void> {
    await expect.poll(Date.now).toBeGreaterThan(Math.ceil(Date.now() / 1000) * 1000);
  }

  /** One has a zone that 0.9.0 accepted, and the other a memo that is not JSON. */
  async function createBadSchedules(): Promise<void> {
    await operator.create('good', rare);
    const { action, memo, policies, raw } = await handleOf('good').describe();
    await fleet.temporal.schedule.create({
      scheduleId: scheduleId('local'),
      spec: { cronExpressions: ['0 4 29 feb *'], timezone: 'Local' },
      action,
      policies,
      memo: { ...memo, timeZone: 'Local' },
    });
    const fields = {
      when: { metadata: { encoding: Buffer.from('binary/encrypted') }, data: Buffer.from('?') },
    };
    await fleet.temporal.workflowService.createSchedule({
      namespace: fleet.temporal.options.namespace,
      scheduleId: scheduleId('garbled'),
      requestId: randomUUID(),
      schedule: raw.schedule ?? null,
      memo: { fields },
    });
  }

  test.each(seeds)('follows the model through random commands, from seed %i', async (from) => {
    const random = seededRandom(from);
    const models = new Map<string, Model | null>();
    const trace: string[] = [];
    for (let step = 0; step < 60; step += 1) {
      const name = `s${from}-${random.below(2)}`;
      const model = models.get(name) ?? null;
      const [command, byApi] = [randomCommand(random, model), random.chance()];
      trace.push(JSON.stringify([name, command, { byApi }]));
      const [answer, after] = apply(model, command);
      const stored = async () => [
        (await shown(name))?.revision,
        model && (await operator.editor.store.schedules.declared(name)),
      ];
      const before = await stored();
      if (command.kind === 'trigger') await nextSecond();
      expect(await operator.send(name, command, byApi), trace.join('\n')).toBe(answer);
      expect(after === model ? await stored() : before, trace.join('\n')).toEqual(before);
      for (const [one, wanted] of models.set(name, after)) {
        const read = async () => observed(await shown(one, byApi ? 'direct' : 'api'));
        await expect.poll(read, { message: trace.join('\n') }).toEqual(expected(wanted));
      }
    }
    const left = [...models].flatMap(([name, model]) => (model === null ? [] : name)).toSorted();
    await expect
      .poll(async () => (await operator.api.list({ limit: 100 })).map(({ schedule }) => schedule))
      .toEqual(['good', 'local', ...left]);
    for (const name of left) await operator.direct.delete(name);
  });

  test('that is bad is reported beside the others, and its printed remedy works', async () => {
    await handleOf('good').update((one) => ({ ...one, spec: { cronExpressions: ['0 5 29 2 *'] } }));
    const problems = async () =>
      (await fleetSubjects(fleet.temporal, operator.editor.store)).schedules.flatMap(
        ({ problem }) => problem ?? [],
      );
    await expect
      .poll(problems)
      .toEqual(
        [/Cannot decode/, /now has "0 5 29 2 \*"/, /"Local" is unknown/].map((text) =>
          expect.stringMatching(text),
        ),
      );
    const listed = await fleet.cli('schedule', 'list');
    for (const [, line = ''] of listed.matchAll(/"quorumshift (.*?)"/g))
      await fleet.cli(...line.replace('<name>', 'Europe/Berlin').split(' '));
    await operator.api.delete('garbled');
    expect(await problems()).toEqual([]);
  });

  test('does not count as edited, however its cron expressions are written', async () => {
    const days = ['7', '0-7', '1-7/2', '2-7/2', '*/2', '*/7', '5-7', '7-7', 'sun,SAT', 'mon-fri/3'];
    const cron = [
      ...days.map((day, i) => `${i} 4 * * ${day}`),
      '@weekly',
      '@yearly',
      '*/7 1-23/5 */10 */5 *',
      '0 4 1,15 jan-mar mon',
      '00 04 */2 * 1',
    ];
    await operator.create('forms', { ...rare, paused: true, when: { cron } });
    expect(await shown('forms')).toMatchObject({ notes: [] });
  });

  test('drops its waiting runs at a pause, runs a later trigger, and leaves that rollout alone', async () => {
    const { direct } = operator;
    await startByHand('a');
    await operator.create('held', rare, 'a');
    await direct.trigger('held');
    await untilRuns('held', ['waiting']);
    await nextSecond();
    // Temporal itself holds this one, behind the first.
    await direct.trigger('held');
    await direct.pause('held', '');
    await untilRuns('held', ['dropped', 'dropped']);
    await fleet.untilNotified(/did not begin, because schedule held was paused/);
    await nextSecond();
    await direct.trigger('held');
    await untilRuns('held', ['waiting', 'dropped', 'dropped']);

    // These get no signal, and find out by themselves.
    for (const name of ['paused', 'deleted', 'replaced']) {
      await operator.create(name, rare, 'a');
      await direct.trigger(name);
      await untilRuns(name, ['waiting']);
      await (name === 'paused' ? handleOf(name).pause('in Temporal') : handleOf(name).delete());
    }
    await operator.create('replaced', rare, 'a');
    await fleet.client.abandon('a', 'the runs are waiting');
    for (const text of ['paused was paused', 'deleted was deleted', 'replaced was deleted'])
      await fleet.untilNotified(new RegExp(`did not begin, because schedule ${text}`));
    await untilRuns('held', ['began', 'dropped', 'dropped']);
    const text = await fleet.cli('schedule', 'show', 'held');
    expect(text).toMatch(/next +none while it is paused.*, began .*, did not begin/s);
    await direct.delete('held');
    const rolloutId = /run +(s\w+)/.exec(text)?.[1];
    expect(await fleet.client.status('a')).toMatchObject({ rolloutId, run: 'running' });
  });

  test('is not left unchecked in silence [OPS-12]', async () => {
    const { controlDir, env } = fleet;
    const config = {
      ...controlConfigSchema.parse({ controlDir, notify: { exec: ['true'] } }),
      fleetCheckSeconds: 0.1,
    };
    const target = { address: env['TEMPORAL_ADDRESS'] ?? '', namespace: 'absent' };
    const end = new AbortController();
    const checking = keepChecking({ target, config, log: quiet, signal: end.signal });
    await fleet
      .untilNotified(/^daily-check failed: the fleet could not be checked/)
      .finally(() => end.abort());
    await checking;
  });
});

function observed(report: ScheduleReport | null): object | null {
  if (report === null) return null;
  const { when, timeZone, overlap, paused, note, next, recent, running, timesInTemporal } = report;
  return {
    settings: { when, timeZone, overlap, paused, note },
    isEdited: timesInTemporal !== undefined,
    lastRun: recent.length === 0 ? null : recent[0]?.state,
    next: next[0],
    running,
  };
}

function expected(model: Model | null): object | null {
  if (model === null) return null;
  const { settings, isEdited, lastRun } = model;
  const next = isEdited ? '2091-08-07T06:05:00.000Z' : firstRun(settings);
  return {
    ...model,
    next: settings.paused ? undefined : next,
    running: Number(lastRun === 'waiting'),
  };
}
