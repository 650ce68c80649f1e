/** The size that a plan reports for a replica whose process has its storage open. */
import { expect, onTestFinished, test } from 'vitest';

import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import { hooksSchema } from '../../../schemas/agent-config.ts';
import { migrationInput, replica } from '../steps/machine-driver.ts';
import { families, planMachine } from './plan-machine.ts';

test('a running node’s entries are counted although it has locked its log', async () => {
  const { context, source, data } = await planMachine();
  const running = await families.open(source, 'read-write', context);
  onTestFinished(() => running.close());
  const hooks = hooksSchema.parse({ stop: { exec: ['true'] } });
  const input = migrationInput('m1', { source, target: families.expand(`sqlite://${data}/b`) });
  const request = { contractVersion, agentId: context.agentId, replica, input } as const;
  const answer = await preflight({ ...context, config: { ...context.config, hooks } }, request);
  expect(answer.entries).toBe('5');
});
