import { expect, test } from 'vitest';

import type { MigrationMode, Phase } from '../../core/phases.ts';
import type { BindingRecord, StepResult } from '../../schemas/binding-record.ts';
import { migrationInputSchema } from '../../schemas/migration.ts';
import { firstRecord } from '../../storage/binding/record/first-record.ts';
import { recoveryObstacles, recoverySteps } from '../../worker/recovery/recovery-plan.ts';

const source = { log: 'local:///a/log', meta: 'local:///a/meta', snapshot: '' };
const target = { log: 'rocksdb:///b', meta: 'rocksdb:///b', snapshot: '' };
const replica = { cluster: 'kv', member: 'n1' };

interface Given {
  readonly phase: Phase;
  readonly mode?: MigrationMode;
  readonly isBack?: boolean;
  /** Where it stood when it was decided to go back. */
  readonly from?: Phase;
  /** The record names the target as its primary. */
  readonly isMoved?: boolean;
  readonly approval?: 'manual';
  readonly approved?: string;
}

function recordOf({ phase, mode = 'stopped', from, isMoved, approval }: Given): BindingRecord {
  const input = migrationInputSchema.parse({
    contractVersion: 1,
    migrationId: 'm1',
    replica,
    host: 'm1',
    source,
    target,
    policy: { approval: approval ?? 'none' },
    requestedBy: 'test',
  });
  const decision = { step: 1, next: 'rollback-stop', outcome: 'done', info: {} } as const;
  const results: readonly StepResult[] = from === undefined ? [] : [{ ...decision, did: from }];
  return {
    ...firstRecord(replica, isMoved === true ? target : source),
    migration: {
      id: 'm1',
      input,
      inputDigest: '',
      agentId: '',
      mode,
      claim: '',
      phase,
      direction: 'forward',
      source: { uris: source, parkedTag: null },
      target: { uris: target, parkedTag: null },
      targetTag: '',
      sourceTag: '',
      leftAside: [],
      results: [...results],
      proof: { file: '', digest: 'd1', generation: 0 },
      rollback: from === undefined ? null : { by: 'test', reason: '', at: '' },
    },
  };
}

/** A situation, and what comes first and last; or why the recovery may not begin. */
const rows: readonly (readonly [string, Given, readonly (Phase | undefined)[], string[]])[] = [
  ['one that is down needs nobody’s word', { phase: 'copy' }, ['copy', 'probe'], []],
  ['one that soaks is not in transition', { phase: 'soak' }, [undefined, undefined], []],
  [
    'one that may still run is not stopped',
    { phase: 'stop' },
    ['stop', 'probe'],
    ['recovery.needs-standalone'],
  ],
  [
    'nor is one that was started on the target',
    { phase: 'probe', isBack: true },
    ['rollback-stop', 'probe-back'],
    ['recovery.needs-standalone'],
  ],
  [
    'before its start it goes back by itself',
    { phase: 'admit', isBack: true },
    ['rollback-stop', 'probe-back'],
    [],
  ],
  [
    'also when that was decided before',
    { phase: 'rollback-stop', from: 'admit' },
    ['rollback-stop', 'probe-back'],
    [],
  ],
  [
    'a live one is not cut over',
    { phase: 'validate', mode: 'live' },
    ['validate', 'probe'],
    ['recovery.needs-standalone'],
  ],
  [
    'a live one that has no more than a mirror goes back by itself',
    { phase: 'validate', mode: 'live', isBack: true },
    ['discard', 'probe-back'],
    [],
  ],
  [
    'a live one that its host has cut over is cut over again on its way back',
    { phase: 'swap', mode: 'live', isBack: true, isMoved: true },
    ['rollback-validate', 'probe-back'],
    ['recovery.needs-standalone'],
  ],
  [
    'a cutover waits for approval',
    { phase: 'swap', approval: 'manual' },
    ['swap', 'probe'],
    ['recovery.needs-approval'],
  ],
  [
    'an approval of another proof does not count',
    { phase: 'swap', approval: 'manual', approved: 'd0' },
    ['swap', 'probe'],
    ['proof.stale'],
  ],
  [
    'what is final does not go back',
    { phase: 'finalize', isBack: true },
    [undefined, undefined],
    ['migration.illegal-action'],
  ],
];

test.each(rows)('a recovery of a replica: %s [OPS-6] [I14]', (_name, given, ends, codes) => {
  const { isBack = false, approved = null } = given;
  const record = recordOf(given);
  const order = { by: 'test', isBack, approved, standalone: null };
  const steps = recoverySteps(record, order);
  expect([steps[0], steps.at(-1)]).toEqual(ends);
  expect(recoveryObstacles(record, order).map(({ code }) => code)).toEqual(codes);
});
