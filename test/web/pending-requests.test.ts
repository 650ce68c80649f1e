/** Requests that take effect after their answer, and runs that lose their workflows. */
import { writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { LostRolloutWatch } from '../../client/health/lost-rollouts.ts';
import { storeReader } from '../../client/resume/store-reader.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { freezeTakesEffectMs } from '../../core/migration/freezes.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { act, button, fill, FleetPage, shows } from './fleet-page.ts';

const isSkipped = missing('temporal') || missing('chromium');

describe.skipIf(isSkipped)('pending requests on the page', { timeout: timeLimits.journey }, () => {
  let site: FleetPage;

  beforeAll(async () => {
    site = await FleetPage.start({ machines: 1, clusters: ['kv', 'one'] });
    const files = await site.fleet.files({ finalize: 'manual' });
    await site.fleet.cli('fleet', 'start', 'prod', ...files, '--clusters', 'kv');
    await site.fleet.until('prod', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
  }, timeLimits.journey);

  afterAll(() => site.close());

  /** @returns a function that lets the control worker continue */
  function suspendWorker(): () => void {
    const wake = (): void => site.fleet.signal('control', 'SIGCONT');
    site.fleet.signal('control', 'SIGSTOP');
    onTestFinished(wake);
    return wake;
  }

  test('the page’s message about a queued stop disappears once the paused fleet has stopped [OPS-20]', async () => {
    await site.fleet.client.pause('prod');
    const page = await site.open('/fleets/prod');
    await button(page, 'Resume').waitFor();
    await button(page, 'Emergency stop').click();
    await fill(page, { Reason: 'errors' });
    const wake = suspendWorker();
    await button(page, 'Emergency stop').click();
    const notice = page.locator('.actions > .callout');
    await shows(notice, 'is queued');
    wake();
    await shows(page.locator('.page-head .badge'), 'Stopped');
    await notice.waitFor({ state: 'detached' });
  });

  test('after a resume times out, its dialog closes when the resume takes effect', async () => {
    const page = await site.open('/fleets/prod');
    await button(page, 'Resume').click();
    const dialog = page.getByRole('dialog');
    await shows(dialog, 'errors');
    const wake = suspendWorker();
    await button(page, 'Resume').click();
    await shows(dialog.getByRole('alert'), 'no control worker answered');
    wake();
    await dialog.waitFor({ state: 'detached' });
    expect((await site.fleet.client.status('prod')).situation?.holds).toEqual([]);
  });

  test('the dialog of a resume names the rollback that it undoes [OPS-16]', async () => {
    await act(await site.open('/replicas/kv/n2', { name: 'ann' }), 'Roll back', {
      Reason: 'too slow',
    });
    const page = await site.open('/clusters/kv');
    await shows(page.locator('main'), /cluster resume kv --lift [\da-f]{8}/);
    await button(page, 'Resume').click();
    await shows(
      page.getByRole('dialog'),
      /migrates kv\/n2 again, .*ann rolled kv\/n2 back: too slow/,
    );
  });

  test('when a single migration is terminated, the page and a notification give the reason [OPS-14]', async () => {
    const { fleet } = site;
    const [source = '', target = ''] = [fleet.sources('one')[0], fleet.targets('one')[0]];
    const replica = { cluster: 'one', member: 'n1' };
    const standalone = { by: 'test', note: 'a test' };
    const given = { migrationId: 'm1', replica, host: 'm1', source, target, standalone };
    await fleet.migrations.start({ ...given, policy: { finalize: 'manual' } });
    await fleet.untilReplica(replica, 'it soaks', ({ phase }) => phase === 'soak');
    await fleet.workflow('replica/one/n1').terminate('it <b>hangs</b>');
    const said = `was terminated by ${fleet.temporal.options.identity}: it <b>hangs</b>`;
    await shows((await site.open('/replicas/one/n1')).locator('main'), said);

    const store = await openControlStore(fleet);
    onTestFinished(() => store.close());
    const sources = new TemporalSources({ client: fleet.temporal, runs: storeReader(store) });
    const watch = new LostRolloutWatch();
    for (let round = 0; round < 2; round += 1) await watch.look(sources, store);
    await fleet.untilNotified(
      /^replica\/one\/n1 failed: The migration m1 .*terminated by .*hangs.*--if-interrupted/,
    );
  });

  test('"freeze create", "apply" and the page all wait until a new freeze is in effect [OPS-21]', async () => {
    const page = await site.open('/freezes');
    await fill(page, { Reason: 'a sale' });
    await button(page, 'Freeze').click();
    await shows(page.locator('main'), 'It is not in effect until');
    const file = site.fleet.path('fleet.yaml');
    await writeFile(file, 'freezes: { sale: { reason: a sale } }');
    const earliestMs = Date.now() + freezeTakesEffectMs;
    const commands = [
      ['freeze', 'create', '--all', '--reason', 'errors'],
      ['apply', file],
    ];
    const waits = commands.map(async (command) => {
      expect(await site.cli(...command)).toMatch(/waiting .*the freeze is in effect\n$/s);
      expect(Date.now()).toBeGreaterThan(earliestMs);
    });
    await Promise.all(waits);
    await shows(page.locator('main'), 'It is in effect.');
  });
});
