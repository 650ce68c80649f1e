/** The alert rules and the dashboard of `deploy/` ask for what the product has. */
import { readFile } from 'node:fs/promises';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';

import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';

import { forPersons } from '../../client/temporal/overview.ts';
import { makeHostPlace } from '../host/support/host-process.ts';
import { started } from '../host/support/hosts-of-a-test.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { ApiProcess } from './api-process.ts';

interface Dashboard {
  readonly panels: readonly {
    readonly id: number;
    readonly gridPos: Readonly<Record<'x' | 'y' | 'w' | 'h', number>>;
    readonly targets: readonly { readonly expr: string }[];
  }[];
}

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[];
}

const dashboard: Dashboard = JSON.parse(await readFile('deploy/grafana-dashboard.json', 'utf8'));
const { groups }: Rules = parse(await readFile('deploy/prometheus-rules.yaml', 'utf8'));
const queries = [
  ...dashboard.panels.flatMap(({ targets }) => targets.map(({ expr }) => expr)),
  ...groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)),
];

/** As its processes say them, with the series that Prometheus makes of a histogram. */
function seriesOf(metrics: string): string[] {
  return [...metrics.matchAll(/^# TYPE (\S+) (\S+)$/gm)].flatMap(([, name = '', type]) =>
    type === 'histogram' ? ['_bucket', '_sum', '_count'].map((end) => `${name}${end}`) : [name],
  );
}

function scraped(socketPath: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const asked = request({ socketPath, path: '/metrics' }, (response) => {
      text(response).then(resolve, reject);
    });
    asked.once('error', reject).end();
  });
}

describe.skipIf(missing('temporal'))('the files of deploy/', () => {
  test('name only metrics that the API and the storage host have', async () => {
    const place = await makeHostPlace({ n1: 'sqlite' }, (directory) => ({
      metrics: { socket: `${directory}/metrics.sock` },
    }));
    const [api] = await Promise.all([ApiProcess.start(await sharedTemporal()), started(place)]);
    const { text: ofApi } = await api.call('GET', '/metrics');
    await api.close();
    const known = [
      ...seriesOf(ofApi),
      ...seriesOf(await scraped(`${place.directory}/metrics.sock`)),
    ];
    // Those of agents and control workers are in test/e2e/alerts.test.ts.
    const ours = /quorumshift_(?!agent_|worker_)\w+/g;
    const named = queries.flatMap((query) => query.match(ours) ?? []);
    expect(named.length).toBeGreaterThan(15);
    expect(named.filter((name) => !known.includes(name))).toEqual([]);
  });

  test('name only waits that a person ends', () => {
    const named = queries.flatMap(
      (query) => /waits=~?"([^"]+)"/.exec(query)?.[1]?.split('|') ?? [],
    );
    expect(named.length).toBeGreaterThan(5);
    expect(named.filter((name) => !forPersons.some((wait) => wait === name))).toEqual([]);
  });

  test('count a run once, although every API server reports it', () => {
    const counts = queries.filter((query) => /quorumshift_(runs|waiting)/.test(query));
    expect(counts.filter((query) => !query.includes('max without (instance)'))).toEqual([]);
  });

  test('name the same failures', () => {
    const failures = queries.flatMap((query) => /"failed[^"]*"/.exec(query) ?? []);
    expect(new Set(failures).size).toBe(1);
  });

  test('lay no panel over another', () => {
    const cells = dashboard.panels.flatMap(({ gridPos: { x, y, w, h } }) =>
      Array.from({ length: w * h }, (_, i) => `${x + (i % w)},${y + Math.floor(i / w)}`),
    );
    expect(new Set(cells).size).toBe(cells.length);
  });
});
