/** What a subject's audit lines say of its runs and their holds [OPS-16]. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import { expect, test } from 'vitest';

import type { AuditLine } from '../../control/audit/audit-chain.ts';
import { keptHoldsIn, runPasts } from '../../control/runs/run-past.ts';

/** @param story words such as `pause`, `pause:ann`, `r2/start` or the API's `fleet.stop!` */
function pastsOf(subject: string, story: string) {
  const lines = story.split(' ').map((word, i) => {
    const [, id = 'r1', action = '', by = 'ann', isDone] =
      /^(?:(r\d)\/)?([\w.-]+)(?::(.+?))?(!)?$/.exec(word) ?? [];
    const line = {
      seq: i + 1,
      at: '2027-01-01T00:00:00Z',
      by,
      action,
      subject,
      reason: '',
      digests: [],
    };
    const own = {
      id: action.includes('.') ? `${i}` : `${subject}/${id}/${i}`,
      outcome: isDone ? 'done' : null,
    };
    return { ...line, ...own, role: null, previous: '', hash: '' };
  });
  return runPasts(lines).map(({ id, hold, abandonedBy, endedMs }) =>
    [id, hold && `${hold.kind}:${hold.by}`, abandonedBy && 'abandoned', endedMs && 'ended']
      .filter(Boolean)
      .join(' '),
  );
}

test.each([
  ['cluster/kv', 'start pause start', ['r1 paused:ann']],
  ['cluster/kv', 'start pause resume', ['r1']],
  ['cluster/kv', 'start stop', ['r1']],
  ['cluster/kv', 'start pause pause:fleet/f', ['r1 paused:ann']],
  ['cluster/kv', 'start pause:fleet/f pause', ['r1 paused:ann']],
  ['cluster/kv', 'start pause abandon end', ['r1 paused:ann abandoned']],
  ['cluster/kv', 'start abandon end start', ['r1']],
  ['cluster/kv', 'start pause end', ['r1 ended']],
  ['cluster/kv', 'start pause abandon end start resume refuse-start', ['r1 paused:ann abandoned']],
  ['cluster/kv', 'start pause r2/start', ['r2', 'r1 paused:ann']],
  ['cluster/kv', 'start r2/start r2/refuse-start', ['r1']],
  ['cluster/kv', 'start cluster.abandon', ['r1']],
  ['cluster/kv', 'start cluster.abandon!', ['r1 abandoned']],
  ['fleet/f', 'stop:bob start pause', ['r1 stopped:bob']],
  ['fleet/f', 'start fleet.stop!', ['r1 stopped:ann']],
])('the lines of %s, "%s", leave %j', (subject, story, pasts) => {
  expect(pastsOf(subject, story)).toEqual(pasts);
});

test.each([
  ['keep-pause resume', ['waits']],
  ['keep-pause pause', ['taken']],
  ['keep-pause pause resume', []],
  ['pause resume keep-pause', []],
  ['keep-pause abandon end', ['waits']],
  ['keep-pause end', []],
  ['keep-pause start pause resume refuse-start', ['waits']],
])('after "%s", the queued holds are %j [OPS-20]', (story, states) => {
  const subject = 'cluster/kv';
  const lines = `start ${story}`.split(' ').map((action, i): AuditLine => {
    const key = { 'keep-pause': 'kept/o1', pause: 'pause/o1' }[action] ?? `${i}`;
    const chain = { seq: i + 1, at: '2027-01-01T00:00:00Z', previous: '', hash: '' };
    const said = { by: 'ann', role: null, reason: '', digests: [], outcome: null };
    return { id: `${subject}/r1/${key}`, subject, action, ...chain, ...said };
  });
  const kept = keptHoldsIn(lines, { subject, id: 'r1' });
  expect(kept.map(({ isTaken }) => (isTaken ? 'taken' : 'waits'))).toEqual(states);
});

/** A subject's lines from the simulator, and what c980ecb has read after each of them. */
interface Story {
  readonly lines: readonly AuditLine[];
  readonly id: string;
  readonly read: readonly unknown[];
}

test('runs and kept holds are read as c980ecb has read them [OPS-20]', () => {
  const bytes = gunzipSync(readFileSync('test/golden/control/holds-c980ecb.json.gz'));
  const stories = JSON.parse(bytes.toString()) as Story[];
  expect(stories.length).toBeGreaterThan(20);
  for (const { lines, id, read } of stories) {
    const now = lines.map(({ subject }, i) => {
      const before = lines.slice(0, i + 1);
      return { pasts: runPasts(before), kept: keptHoldsIn(before, { subject, id }) };
    });
    expect(now).toEqual(read);
  }
});

test('a run that is started again keeps its first start', () => {
  const lines = ['ann', 'bob'].map((by, i) => ({
    seq: i + 1,
    id: `cluster/kv/r1/${i}`,
    at: new Date(i).toISOString(),
    by,
    action: 'start',
    subject: 'cluster/kv',
    reason: by,
    digests: [by],
    outcome: null,
    role: null,
    previous: '',
    hash: '',
  }));
  expect(runPasts(lines)).toMatchObject([
    {
      startedMs: 1,
      firstStartedMs: 0,
      firstStartedBy: 'ann',
      firstStart: 'ann',
      firstDigest: 'ann',
    },
  ]);
});
