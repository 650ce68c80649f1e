import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import type { Finding } from '../../../activities/contract.ts';
import { preflight } from '../../../activities/preflight/preflight.ts';
import { readMachine } from '../../../activities/queries/read-machine.ts';
import { contractVersion } from '../../../core/ids.ts';
import { hooksSchema } from '../../../schemas/agent-config.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { machineContext, migrationInput, replica } from './machine-driver.ts';

const families = defaultFamilies();

const scripts = {
  'good.sh': '#!/bin/sh\nexit 0\n',
  'by-env.sh': '#!/usr/bin/env sh\n',
  'no-first-line': 'exit 0\n',
  'windows.sh': '#!/bin/sh\r\nexit 0\r\n',
  'no-interpreter.sh': '#!/no/such/shell\n',
  'no-language.sh': '#!/usr/bin/env no-such-language\n',
} as const;

describe('a hook of the configuration', () => {
  let root: string;

  beforeAll(async () => {
    root = await mkdtemp(join(tmpdir(), 'quorumshift-hooks-'));
    await mkdir(join(root, 'data'));
    for (const [name, text] of Object.entries(scripts)) {
      await writeFile(join(root, name), text, { mode: 0o755 });
    }
    await writeFile(join(root, 'not-executable'), '#!/bin/sh\n', { mode: 0o644 });
  });

  afterAll(() => rm(root, { recursive: true }));

  function contextWith(exec: readonly string[]): AgentContext {
    const context = machineContext(nodeFileLayer, { root, families });
    const hooks = hooksSchema.parse({
      stop: { exec: exec.map((part) => part.replace('@', root)) },
    });
    return { ...context, config: { ...context.config, hooks, reserveBytes: 0 } };
  }

  async function hookFinding(context: AgentContext): Promise<Finding | undefined> {
    const { agentId } = context;
    const source = families.expand(`local://${root}/data/a`);
    const input = migrationInput('m1', {
      source,
      target: families.expand(`rocksdb://${root}/data/b`),
    });
    const { findings } = await preflight(context, { contractVersion, agentId, replica, input });
    return findings.find(({ check }) => check === 'hooks runnable');
  }

  it.each([
    [['@/good.sh']],
    [['@/by-env.sh', '--now']],
    [['@/no-first-line']],
    [['sh', '-c', 'exit 0']],
    [['/bin/sh', '@/not-executable']],
  ])('that can be run passes: %j [ROLL-2]', async (exec) => {
    expect(await hookFinding(contextWith(exec))).toMatchObject({ ok: true, measured: 'stop' });
  });

  it.each([
    [['@/absent.sh'], 'absent.sh does not exist'],
    [['no-such-program'], '"no-such-program" is not on PATH'],
    [['@/not-executable'], 'not-executable may not be executed'],
    [['@/data'], 'data is not a file'],
    [['@/good.sh/inner'], 'inner does not exist'],
    [['@/windows.sh'], 'end in CR LF'],
    [['@/no-interpreter.sh'], '/no/such/shell does not exist'],
    [['@/no-language.sh'], '"no-such-language", is not on PATH'],
    [['/bin/sh', '@/absent.sh'], 'absent.sh does not exist'],
  ])(
    'that cannot be run is refused by plan and found by doctor: %j [ROLL-2]',
    async (exec, why) => {
      const context = contextWith(exec);
      const expected = { ok: false, measured: expect.stringContaining(why) };
      expect(await hookFinding(context)).toMatchObject(expected);
      const { findings } = await readMachine(context);
      expect(findings.filter(({ ok }) => !ok)).toMatchObject([
        { check: 'hooks runnable', ...expected },
      ]);
    },
  );

  it('and a root that is absent, or too full, are found by doctor with what to do', async () => {
    const context = contextWith(['@/good.sh']);
    const roots = [join(root, 'data'), join(root, 'absent')];
    const config = { ...context.config, roots, reserveBytes: Number.MAX_SAFE_INTEGER };
    const { findings } = await readMachine({ ...context, config });
    expect(findings.filter(({ ok }) => !ok)).toMatchObject([
      { check: `free space in ${roots[0]}`, remedy: expect.stringContaining('free some') },
      { check: `root ${roots[1]}`, remedy: expect.stringContaining('"roots"') },
    ]);
  });

  it('is no hook of a migration that does not run it', async () => {
    const context = contextWith(['@/good.sh']);
    const replace = { exec: ['/no/such/program'], timeoutSeconds: 1 };
    const config = { ...context.config, hooks: { ...context.config.hooks, replace } };
    expect(await hookFinding({ ...context, config })).toMatchObject({ ok: true });
  });
});
