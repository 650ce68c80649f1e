/** The deadline that each kind of call to Temporal gets. */
import type { InterceptorOptions, NextCall } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';

import { callDeadlines } from '../../worker/temporal/call-deadlines.ts';

test.for([
  ['DescribeWorkflowExecution', undefined, 8_000],
  ['ListSchedules', undefined, 8_000],
  ['StartWorkflowExecution', undefined, 30_000],
  ['GetWorkflowExecutionHistory', undefined, 70_000],
  ['PollWorkflowExecutionUpdate', undefined, 70_000],
  ['DescribeWorkflowExecution', 99_000, 99_000],
] as const)(
  'a call of %s with the deadline %s times out after %i ms',
  ([method, deadline, expected]) => {
    const clock = vi.spyOn(Date, 'now').mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    const options = { deadline, method_definition: { path: `/WorkflowService/${method}` } };
    const next = vi.fn<NextCall>();
    callDeadlines(8_000)(options as InterceptorOptions, next);
    expect(next).toHaveBeenCalledWith({ ...options, deadline: expected });
  },
);
