import { readFileSync } from 'node:fs';

import { describe, expect, test } from 'vitest';

import { stepTables } from '../../activities/step-runner/step-bodies.ts';
import { migrationSteps } from '../../core/migration-steps.ts';
import * as machine from '../../core/phases.ts';
import { transitionsOf } from './phase-transitions.ts';

test('every position and outcome leads where it did in 0.9.0 [CUT-6]', () => {
  expect(transitionsOf(machine)).toBe(readFileSync('test/golden/phases-8c2715e.txt', 'utf8'));
});

describe.each(['live', 'stopped', 'binary'] as const)('the table of a %s migration', (mode) => {
  const rows = migrationSteps[mode];
  const planAt = (phase: machine.Phase) =>
    machine.rollbackPlan({ phase, mode, direction: 'forward' });

  test('names compensations that every later rollback runs [CUT-6]', () => {
    for (const [i, { step }] of rows.slice(0, -1).entries()) {
      const due = rows.slice(0, i).flatMap(({ undo = [] }) => undo);
      expect(planAt(step), step).toEqual(expect.arrayContaining(due));
    }
  });

  test('has a body for each step and compensation, in their order', () => {
    const steps = rows.map(({ step }) => step).filter(machine.isStepPhase);
    const bodies = Object.keys(stepTables[mode]).filter((phase) => !/^(soak|forward)-/.test(phase));
    expect(bodies).toEqual([...steps, ...planAt('soak')]);
    expect(steps[0]).toBe(machine.firstPhase[mode]);
  });
});
