import { readFile, writeFile } from 'node:fs/promises';

import { ApplicationFailure } from '@temporalio/common';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { expect, test } from 'vitest';

import { asActivity } from '../../activities/temporal-attempt.ts';
import { hasRunOutOfSpace } from '../../workflows/shared/failures.ts';

function failureOf(work: () => Promise<unknown>): Promise<unknown> {
  const logger = new DefaultLogger('ERROR');
  return new MockActivityEnvironment({}, { logger })
    .run(asActivity(work), null)
    .catch((error: unknown) => error);
}

test('a workflow knows a full disk by a field, and not by the message [SPACE-6]', async () => {
  expect(hasRunOutOfSpace(await failureOf(() => writeFile('/dev/full', 'x')))).toBe(true);
  expect(hasRunOutOfSpace(await failureOf(() => readFile('/missing/ENOSPC')))).toBe(false);
  expect(hasRunOutOfSpace(ApplicationFailure.retryable('ENOSPC', 'io.failed', {}))).toBe(false);
});
