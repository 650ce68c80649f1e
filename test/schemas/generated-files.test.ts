/** A fleet's file as Helm, Terraform and Ansible write it. */
import { expect, test } from 'vitest';

import { readBy } from '../../api/requests/large-bodies.ts';
import { readFleetFile } from '../../api/requests/read-fleet-file.ts';
import type { FleetFile } from '../../client/apply/apply-plan.ts';
import { betterSpelling } from '../../core/time/time-zone.ts';
import { problemText } from '../../schemas/parsing/yaml-file.ts';

function fileOf(text: string): FleetFile {
  const reading = readFleetFile(text);
  if (!reading.ok) throw new Error(reading.problems.map(problemText).join('\n'));
  return reading.file;
}

function problemsOf(text: string): string[] {
  const reading = readFleetFile(text);
  return reading.ok ? [] : reading.problems.map(problemText);
}

const schedule = (when: string, more = ''): string =>
  `schedules:\n  s: { fleet: f, policy: { compact: true }, when: ${when}${more} }\n`;

test('a fleet file may use merge keys, anchors in x- keys, quoted values and empty documents', () => {
  const { inventory, schedules } = fileOf(`---
# Source: empty.yaml
---
x-one: &one "1"
x-policy: &policy { compact: "true", soakSeconds: "60", failureBudget: *one }
x-weekly: &weekly { fleet: f, policy: *policy, when: { everySeconds: "3600" }, paused: yes }
x-members: &members { "2": { host: a, source: "local:///a" }, "1": { host: b, source: "local:///a" } }
inventory:
  version: *one
  clusters:
    x-1: { labels: { tier: *one }, members: *members }
schedules:
  a: { fleet: own, <<: [{ note: first }, *weekly, { note: second }] }
  b: { <<: *weekly, policy: { <<: *policy, soakSeconds: 1h } }
---
`);
  expect(inventory?.clusters).toMatchObject([
    { cluster: 'x-1', labels: { tier: '1' }, members: [{ member: '2' }, { member: '1' }] },
  ]);
  expect(schedules).toMatchObject({
    a: { fleet: 'own', note: 'first', paused: true, policy: { soakSeconds: 60, failureBudget: 1 } },
    b: { fleet: 'f', when: { everySeconds: 3600 }, policy: { compact: true, soakSeconds: 3600 } },
  });
});

test.each([
  ['2030-01-31 22:00:00+01:00', 'UTC', '2030-01-31T21:00:00Z'],
  ['2030-01-31 22:00:00', 'Asia/Tokyo', '2030-01-31T13:00:00Z'],
  ['2030-01-31T22:00:00+01:00', 'UTC', '2030-01-31T22:00:00+01:00'],
])('a schedule’s time %s in the zone %s is read as %s', (written, zone, at) => {
  const text = schedule(`{ at: ${written} }`, `, timeZone: ${zone}`);
  for (const head of ['', '%YAML 1.1\n---\n'])
    expect(fileOf(head + text).schedules?.['s']?.when).toEqual({ at });
});

test.each(
  [
    [schedule('"0 3 * * sun"'), 'when: must have one of "cron", "everySeconds" and "at"'],
    [schedule('{}'), 'when: must have one of'],
    [schedule('{ cron: ["@daily"], everySeconds: 60 }'), 'when: must have one of'],
    [schedule('{ cron: "@daily" }'), 'when.cron: must be a list, not text'],
    [schedule('{ at: 2030-02-30 10:00 }'), 'when.at: must be a time such as'],
    [schedule('{ everySeconds: "5" }'), 'when.everySeconds: must be at least 60'],
    ['freezes: {}\n---\nschedules: {}\n', 'line 3, column 1: a second document begins here'],
    ['freezes: {{ .Values.freezes }}\n', 'render the file first'],
    ['freezes: { <<: text }\n', '"<<" must have a map'],
    [`${'['.repeat(20_000)}${']'.repeat(20_000)}`, 'nested more than 100 levels'],
    [`${'- '.repeat(20_000)}a\nb: c`, 'nested more than 100 levels'],
  ].map(([text = '', says = '']) => [says, text]),
)('a mistake gets the one message %s', (says, text) => {
  expect(problemsOf(text)).toEqual([expect.stringContaining(says)]);
});

function sharing(schedules: number): string {
  const one = '{ fleet: f, policy: {}, when: { cron: ["@daily"] }, selection: { clusters: *n } }';
  const names = Array.from({ length: schedules - 1 }, (_, at) => `  s${at}: *s\n`).join('');
  return `x-n: &n [${'_ _,'.repeat(2000)}]\nschedules:\n  s: &s ${one}\n${names}`;
}

test('a fleet file whose aliases expand too far is refused, and at most 20 problems are reported', async () => {
  expect(await readBy('readFleetFile', sharing(500))).toMatchObject({
    problems: [{ message: expect.stringContaining('expand to too much data') }],
  });
  expect(problemsOf(sharing(100))).toHaveLength(20);
});

test('a time zone is accepted in its standard capitalization, and any other gets a correction', () => {
  const links = ['Asia/Kolkata', 'US/Eastern', 'Etc/GMT+0', 'NZ-CHAT', 'America/Knox_IN'];
  for (const name of [...Intl.supportedValuesOf('timeZone'), ...links])
    expect([name, betterSpelling(name)]).toEqual([name, null]);
  expect(['europe/berlin', 'utc', 'ASIA/TOKYO', 'US/EASTERN'].map(betterSpelling)).toEqual([
    'Europe/Berlin',
    'UTC',
    'Asia/Tokyo',
    'America/New_York',
  ]);
});
