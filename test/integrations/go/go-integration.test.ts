import { describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { go } from './go-module.ts';

/** The first build with the race detector compiles gRPC: minutes, beside other test files. */
const firstBuildMs = 600_000;

describe.skipIf(missing('go'))('the Go modules', () => {
  test.each([
    'integrations/go',
    'examples/hashicorp-raft',
    'test/integrations/go/kv-history',
    'bench/load',
    'test/storage/families/hashicorp/oracle',
  ])(
    '%s: go vet finds nothing',
    async (module) => {
      expect(await go(module, ['vet', './...'])).toEqual({ code: 0, output: '' });
    },
    firstBuildMs,
  );

  test(
    'integrations/go: its tests pass under the race detector',
    async () => {
      const { code, output } = await go('integrations/go', ['test', '-race', '-vet=off', './...']);
      expect(code, output).toBe(0);
    },
    firstBuildMs,
  );

  test(
    'test/integrations/go/kv-history: its checker tells histories that are linearizable from others [I17]',
    async () => {
      const { code, output } = await go('test/integrations/go/kv-history', [
        'test',
        '-vet=off',
        './...',
      ]);
      expect(code, output).toBe(0);
    },
    firstBuildMs,
  );
});
