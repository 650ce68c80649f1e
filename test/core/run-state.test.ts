import { temporal } from '@temporalio/proto';
import { expect, test } from 'vitest';

import { runState, runStateByNumber } from '../../core/temporal/run-state.ts';

const { WorkflowExecutionStatus } = temporal.api.enums.v1;
const prefix = 'WORKFLOW_EXECUTION_STATUS_';

/** As the server's protocol has them now, by the names that its client gives them. */
const known = Object.entries(WorkflowExecutionStatus).flatMap(([name, number]) =>
  name.startsWith(prefix) ? [{ name: name.slice(prefix.length), number }] : [],
);

test.each(known)('a run that is $name is read alike by name and number', ({ name, number }) => {
  const byName = runState(name === 'CANCELED' ? 'CANCELLED' : name);
  expect(runStateByNumber(number)).toBe(byName);
  expect(byName === 'other').toBe(name === 'UNSPECIFIED');
});

test('a run that is paused on the server counts as open', () => {
  expect(runState('PAUSED')).toBe('running');
});
