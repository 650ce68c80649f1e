import { expect, test } from 'vitest';

import { runSimulator } from './run-simulator.ts';

test('a cluster keeps its quorum under the faults of fixed seeds [I14] [AVAIL-1] [AVAIL-2] [AVAIL-3] [AVAIL-4] [AVAIL-5] [SITE-1] [SITE-2] [SITE-7]', async () => {
  const options = ['--scenario', 'availability', '--seed', '1', '--seeds', '50'];
  const { code, output } = await runSimulator(...options);
  const failures = output.split('runs that reached each')[0];
  expect({ code, failures }).toEqual({ code: 0, failures: '' });
  expect(output.match(/^ +0 .*/gm)).toBeNull();
}, 600_000);
