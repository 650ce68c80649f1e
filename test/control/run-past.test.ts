/** What a subject's audit lines say of its runs and their holds [OPS-16]. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import { expect, test } from 'vitest';

import type { AuditLine } from '../../control/audit/audit-chain.ts';
import { decisionsIn } from '../../control/runs/earlier-decisions.ts';
import { runPasts, type RunPast } from '../../control/runs/run-past.ts';
import {
  earlierDecision,
  type Authored,
  type Decision,
  type PlainHold,
} from '../../core/decisions/decision.ts';
import { without } from '../../core/without.ts';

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
  const decisions = decisionsIn(lines);
  return runPasts(lines).map(({ id, endedMs }) => {
    const standing = decisions.flatMap(({ runId, decision: { kind, by } }) =>
      runId === id ? `${kind}${kind === 'abandoned' ? '' : `:${by}`}` : [],
    );
    return [id, ...standing, ...(endedMs === null ? [] : ['ended'])].join(' ');
  });
}

test.each([
  ['cluster/kv', 'start pause start', ['r1 paused:ann']],
  ['cluster/kv', 'start pause resume', ['r1']],
  ['cluster/kv', 'start stop', ['r1']],
  ['cluster/kv', 'start pause pause:fleet/f', ['r1 paused:ann paused:fleet/f']],
  ['cluster/kv', 'start pause:fleet/f pause', ['r1 paused:fleet/f paused:ann']],
  ['cluster/kv', 'start pause abandon end', ['r1 paused:ann abandoned']],
  ['cluster/kv', 'start abandon end start', ['r1']],
  ['cluster/kv', 'start pause end', ['r1 ended']],
  ['cluster/kv', 'start pause abandon end start resume refuse-start', ['r1 paused:ann abandoned']],
  ['cluster/kv', 'start pause r2/start', ['r2', 'r1 paused:ann']],
  ['cluster/kv', 'start r2/start r2/refuse-start', ['r1']],
  ['cluster/kv', 'start cluster.abandon', ['r1']],
  ['cluster/kv', 'start cluster.abandon!', ['r1 abandoned']],
  ['fleet/f', 'stop:bob start pause', ['r1 stopped:bob paused:ann']],
  ['fleet/f', 'start fleet.stop!', ['r1 stopped:ann']],
])('for %s, the audit lines "%s" yield the runs %j', (subject, story, pasts) => {
  expect(pastsOf(subject, story)).toEqual(pasts);
});

test.each([
  ['keep-pause resume', 1],
  ['keep-pause pause', 1],
  ['keep-pause pause resume', 0],
  ['pause resume keep-pause', 0],
  ['keep-pause abandon end', 1],
  ['keep-pause end', 0],
  ['keep-pause start pause resume refuse-start', 1],
])('after the audit lines "%s", %i pauses are in force [OPS-20]', (story, count) => {
  const subject = 'cluster/kv';
  const lines = `start ${story}`.split(' ').map((action, i): AuditLine => {
    const key = { 'keep-pause': 'kept/o1', pause: 'pause/o1' }[action] ?? `${i}`;
    const chain = { seq: i + 1, at: '2027-01-01T00:00:00Z', previous: '', hash: '' };
    const said = { by: 'ann', role: null, reason: '', digests: [], outcome: null };
    return { id: `${subject}/r1/${key}`, subject, action, ...chain, ...said };
  });
  expect(decisionsIn(lines).filter(({ decision }) => decision.kind === 'paused')).toHaveLength(
    count,
  );
});

/** A subject's audit lines from the simulator, and what commit c980ecb read after each line. */
interface Story {
  readonly lines: readonly AuditLine[];
  readonly read: readonly Read[];
}

interface Read {
  readonly pasts: readonly (RunPast & { holds: PlainHold[]; abandon?: Authored })[];
  readonly kept: readonly { hold: PlainHold; isTaken: boolean }[];
}

const bytes = gunzipSync(readFileSync('test/golden/control/holds-c980ecb.json.gz'));
const moments = (JSON.parse(bytes.toString()) as Story[]).flatMap(({ lines, read }) =>
  read.map((one, i) => ({ lines: lines.slice(0, i + 1), ...one })),
);

test('recorded audit lines yield the same runs as they did at commit c980ecb [OPS-20]', () => {
  expect(moments.length).toBeGreaterThan(300);
  for (const { lines, pasts } of moments)
    expect(pasts).toMatchObject(
      runPasts(lines).map(
        (one) => JSON.parse(JSON.stringify(without(one, ['isAbandoned']))) as object,
      ),
    );
});

test('holds and abandons in recorded audit lines keep the ids that commit c980ecb printed [OPS-20]', () => {
  const textOf = (hold: PlainHold | Decision): string => `${hold.by} ${hold.kind} ${hold.id}`;
  for (const { lines, pasts, kept } of moments) {
    const subject = lines[0]?.subject ?? '';
    // A member's pause line lacks the time with which its queued pause was printed.
    const isMember = subject.startsWith('replica/');
    const queued = kept.filter(({ isTaken }) => isMember || !isTaken);
    const isQueued = ({ by }: PlainHold): boolean =>
      queued.some(({ hold, isTaken }) => isTaken && hold.by === by);
    const printed = [
      ...pasts.flatMap(({ holds }) => holds.filter((hold) => !isQueued(hold))),
      ...queued.map(({ hold }) => hold),
      ...pasts.flatMap(({ abandon }) =>
        abandon ? { ...abandon, kind: 'abandoned' as const } : [],
      ),
    ].map((one) => textOf(earlierDecision(one.kind, subject, one)));
    const found = decisionsIn(lines).map(({ decision }) => textOf(decision));
    expect(new Set(found), lines.map(({ id }) => id).join(' ')).toEqual(new Set(printed));
  }
});

test('a run that is started again keeps the time, author and digest of its first start', () => {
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
