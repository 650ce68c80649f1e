/** Copies of a ledger agree on the decisions that stand, however they are delivered [OPS-16]. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import {
  decisionOf,
  idsOf,
  liftOf,
  standingKinds,
  type Decision,
} from '../../core/decisions/decision.ts';
import { lackedBy, merged, standingFor, type Ledger } from '../../core/decisions/ledger.ts';
import { learn } from '../../workflows/shared/decisions.ts';

const fleet = 'fleet/prod';
/** Each run with the runs whose requests reach it. One cluster's name begins with the other's. */
const reachedBy: Readonly<Record<string, readonly string[]>> = {
  [fleet]: [fleet],
  'cluster/kv': [fleet, 'cluster/kv'],
  'cluster/kv2': [fleet, 'cluster/kv2'],
  'replica/kv/n1': [fleet, 'cluster/kv', 'replica/kv/n1'],
  'replica/kv/n2': [fleet, 'cluster/kv', 'replica/kv/n2'],
  'replica/kv2/n1': [fleet, 'cluster/kv2', 'replica/kv2/n1'],
};
const runs = Object.keys(reachedBy);

/** Few authors and times, so that decisions are alike and clocks disagree with the order. */
const author = {
  subject: fc.constantFrom(...runs),
  by: fc.constantFrom('ann', 'bob'),
  atMs: fc.nat(3),
};

const records = fc
  .tuple(
    fc.array(fc.record({ ...author, kind: fc.constantFrom(...standingKinds) }), { minLength: 1 }),
    fc.array(fc.record({ ...author, names: fc.uniqueArray(fc.nat(9), { maxLength: 3 }) })),
  )
  .map(([requests, resumes]): Decision[] => {
    const decisions = requests.map(({ kind, subject, ...given }, n) =>
      decisionOf(kind, subject, { ...given, operationId: `${n}` }),
    );
    const lifts = resumes.flatMap(({ subject, names, ...given }) =>
      liftOf(subject, idsOf(decisions.filter((_, n) => names.includes(n))), given),
    );
    return [...decisions, ...lifts];
  });

/** The rule, without a ledger: a decision stands until a request that reaches it names it. */
function expectedFor(all: Ledger, run: string): string[] {
  const reaches = (from: string, to: string): boolean => reachedBy[to]?.includes(from) === true;
  const standing = all.filter(({ kind, id, subject }) => {
    if (kind === 'lifted' || !(reaches(subject, run) || reaches(run, subject))) return false;
    const lower = reaches(subject, run) ? run : subject;
    return !all.some((one) => one.ends?.includes(id) && reaches(one.subject, lower));
  });
  return idsOf(standing).toSorted();
}

/** Each record reaches at least two of three copies, and some reach one repeatedly. */
const deliveries = records.chain((all) => {
  const routes = fc.record({
    copies: fc.shuffledSubarray([0, 1, 2], { minLength: 2 }),
    repeats: fc.array(fc.nat(2), { maxLength: 2 }),
  });
  return fc
    .array(routes, { minLength: all.length, maxLength: all.length })
    .map((chosen) =>
      all.flatMap((record, n) => {
        const { copies = [], repeats = [] } = chosen[n] ?? {};
        return [...copies, ...repeats].map((to) => ({ record, to }));
      }),
    )
    .chain((sent) => fc.shuffledSubarray(sent, { minLength: sent.length }))
    .map((sent) => ({ all, sent }));
});

test('ledger copies agree on the decisions in force despite reordering, duplicates and one lost copy', () => {
  fc.assert(
    fc.property(deliveries, fc.nat(2), ({ all, sent }, lost) => {
      const copies = [0, 1, 2].map((n) => {
        const state = { subject: fleet, decisions: [] as Ledger, news: 0 };
        for (const { record, to } of sent) if (to === n) learn(state, [record]);
        return state;
      });
      const [first, second] = copies.filter((_, n) => n !== lost);
      if (first === undefined || second === undefined) throw new Error('two copies must be left');
      // As between a rollout and its part, the answer has only the records that a report lacks.
      learn(first, second.decisions);
      learn(second, lackedBy(second.decisions, first.decisions));
      for (const run of runs) {
        const standing = [first, second].map(({ decisions }) =>
          idsOf(standingFor(decisions, run)).toSorted(),
        );
        expect(standing, run).toEqual([expectedFor(all, run), expectedFor(all, run)]);
      }
    }),
    { numRuns: 300 },
  );
});

test('merging records gives the same ledger in any order, and a late duplicate adds nothing', () => {
  fc.assert(
    fc.property(deliveries, ({ all, sent }) => {
      const ledger = sent.reduce((known, { record }) => merged(known, [record]), [] as Ledger);
      expect(ledger).toEqual(merged(all));
      expect(lackedBy(ledger, all)).toEqual([]);
    }),
    { numRuns: 300 },
  );
});
