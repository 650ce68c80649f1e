/** What `enroll` plans for a machine whose agent must not change now. */
import { expect, test } from 'vitest';

import { planText } from '../../cli/enroll/plan-text.ts';
import { hasWork } from '../../cli/enroll/plan.ts';
import { closingText, orders, PaperMachine, planOf } from './paper-machine.ts';

test('enroll postpones and reports the upgrade of a busy machine, unless the enrollment needs it [ENROLL-2]', () => {
  const machine = new PaperMachine().apply();
  const upgrade = { digest: '2', version: '2.0.0' };
  expect(machine.plan({}, upgrade)).toMatchObject({ mayWait: true });
  expect(hasWork(planOf(machine.plan({}, upgrade)))).toBe(true);

  machine.facts = { busy: 'it copies' };
  expect(machine.plan().postponed).toBeUndefined();
  const plan = machine.plan({}, upgrade);
  expect(hasWork(planOf(plan))).toBe(false);
  expect(planText(planOf(plan))).toMatch(/m1 .* postponed\n/);
  expect(closingText(plan)).toContain('The agent of m1 was not changed, because it copies.');
  const renewing = machine.plan({ secrets: { tokenFile: 'new' } }, upgrade);
  expect(renewing).toMatchObject({ postponed: 'it copies', actions: ['replace credentials'] });
  expect(hasWork(planOf(renewing))).toBe(true);

  const added = machine.plan({}, { cluster: 'nomad' });
  machine.keys = [orders];
  for (const needed of [added, machine.plan({}, upgrade)])
    expect([needed.mayWait, needed.postponed]).toEqual([false, undefined]);
});
