import { execFileSync } from 'node:child_process';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { go } from './go-module.ts';

/** The first build compiles gRPC: minutes, beside other test files. */
const firstBuildMs = timeLimits.journey;

const packages = 'quorumshift.dev/integrations/go/...';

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
    'integrations/go: its tests pass, with --all under the race detector',
    async () => {
      // The example requires the newest libraries, and the module itself the oldest.
      const { code, output } = await go('examples/hashicorp-raft', [
        'test',
        ...(isExhaustive ? ['-race'] : []),
        // Go's own limit of ten minutes is too short beside other files.
        `-timeout=${firstBuildMs}ms`,
        '-vet=off',
        packages,
      ]);
      expect(code, output).toBe(0);
    },
    firstBuildMs,
  );

  test(
    'the guide’s recipe moves a node with two files in and out, with a kill at every step [FAM-14]',
    async () => {
      const module = 'test/integrations/go/two-files';
      const recipe = await readFile(join(module, 'recipe.go'), 'utf8');
      const guide = await readFile('docs/integrate/go-integration.md', 'utf8');
      expect(guide).toContain(`\`\`\`go${recipe.slice(recipe.indexOf('\npackage '))}\`\`\``);
      expect(await go(module, ['build', 'recipe.go'])).toEqual({ code: 0, output: '' });
      const { code, output } = await go(module, ['test', '-count=1', '.']);
      expect(code, output).toBe(0);
    },
    firstBuildMs,
  );

  test.runIf(isExhaustive)(
    'integrations/go: its tests pass with the oldest libraries',
    async () => {
      const { code, output } = await go('integrations/go', ['test', '-vet=off', packages]);
      expect(code, output).toBe(0);
    },
    2 * firstBuildMs,
  );

  test.runIf(isExhaustive)(
    'the guide adds the module to a project, which keeps its versions',
    async () => {
      const cwd = await mkdtemp(join(tmpdir(), 'quorumshift-go-'));
      onTestFinished(() => rm(cwd, { recursive: true }));
      await writeFile(
        join(cwd, 'go.mod'),
        'module service\ngo 1.23.0\nrequire github.com/hashicorp/raft v1.4.0\n',
      );
      await cp('integrations/go/raftstore/example_test.go', join(cwd, 'service.go'));
      const guide = await readFile('docs/integrate/go-integration.md', 'utf8');
      const [, commands = ''] = /```sh\n(.*?)```/s.exec(guide) ?? [];
      execFileSync('sh', ['-ec', commands.replace('/opt/quorumshift', '"$0"'), process.cwd()], {
        cwd,
      });
      expect(await go(cwd, ['mod', 'tidy'])).toMatchObject({ code: 0 });
      expect(await go(cwd, ['build', '.'])).toEqual({ code: 0, output: '' });
      expect(await readFile(join(cwd, 'go.mod'), 'utf8')).toMatch(/go 1\.23\.0.*raft v1\.4\.0/s);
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
