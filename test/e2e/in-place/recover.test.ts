/**
 * `quorumshift recover` on migrations in place whose agent died right after an exchange. The agent
 * is root. The program runs as another user, and may write to its directory only through its group.
 */
import { execFile } from 'node:child_process';
import { chmod, chown, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { describe, expect, onTestFinished, test } from 'vitest';

import type { Phase } from '../../../core/phases.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { findHolders } from '../../../storage/binding/fences/open-files.ts';
import { loadFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
} from '../../activities/steps/machine-driver.ts';
import { recordStoreOf } from '../../activities/steps/machine-invariants.ts';
import { runCli } from '../../cli/run-cli.ts';
import { isLong } from '../../setup/long.ts';
import { familyModule, service } from './program-parts.ts';

const hookScript = `cd "$1/run"
runs() { [ -f pid ] && grep -qs '^State:.[^Z]' /proc/"$(cat pid)"/task/*/status; }
case $2 in
  stop) ! runs || kill "$(cat pid)"; while runs; do sleep 0.02; done; rm -f pid ready ;;
  repoint) printf %s "$QUORUMSHIFT_FAMILY" >setting ;;
  start) runs || { setsid "${process.execPath}" "${import.meta.dirname}/program.js" "$1" >>log 2>&1 & echo $! >pid; } ;;
  probe) until [ -f ready ]; do runs || { cat log >&2; exit 1; }; sleep 0.02; done ;;
esac`;

async function machineWith([from, to]: readonly [string, string]) {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-recover-'));
  const exec = (name: string) => ['sh', '-c', hookScript, 'sh', root, name];
  const hook = (name: string) => promisify(execFile)('sh', exec(name).slice(1));
  onTestFinished(() => hook('stop').then(() => rm(root, { recursive: true })));
  await chmod(root, 0o755);
  for (const directory of [join(root, 'run'), join(root, 'data/raft')]) {
    await mkdir(directory, { recursive: true });
    await chown(directory, 0, service.gid);
    await chmod(directory, 0o770);
  }
  const names = ['stop', 'repoint', 'start', 'probe'];
  const settings = {
    host: 'h1',
    stateDir: join(root, 'state'),
    roots: [join(root, 'data')],
    familyModules: [familyModule],
    mayNotLook: 'pass-over',
    hooks: Object.fromEntries(names.map((name) => [name, { exec: exec(name) }])),
  };
  const config = join(root, 'agent.json');
  await writeFile(config, JSON.stringify(settings));
  const families = await loadFamilies([familyModule]);
  const at = (scheme: string) => families.expand(`${scheme}://${root}/data/raft`);
  const input = migrationInput('m1', { source: at(from), target: at(to) });
  const context = {
    ...machineContext(files, { root, families }),
    config: agentConfigSchema.parse(settings),
    findHolders,
  };
  /** As a supervisor restarts the program. It then appends an entry. */
  const write = async () => {
    await hook('stop');
    await writeFile(join(root, 'run/write'), '');
    for (const name of ['start', 'probe']) await hook(name);
  };
  await writeFile(join(root, 'run/setting'), from);
  await writeFile(join(root, 'run/new'), '');
  await write();
  return {
    write,
    /** Runs the migration until the exchange of `phase`, which is the last thing that it does. */
    dieIn: async (phase: Phase, rollback?: { readonly writes: boolean }) => {
      const isNow = (): boolean =>
        driver.memory.view?.phase === phase &&
        driver.memory.view.rollingBack === (rollback !== undefined);
      const exchange = async (a: string, b: string) => {
        await files.exchange(a, b);
        if (isNow()) throw new Error('the agent dies');
      };
      const driver = new MachineDriver(
        { ...context, files: { ...files, exchange } },
        { name: phase, input, rollbackAt: 'soak', ...(rollback?.writes && { duringSoak: write }) },
      );
      await expect(driver.drive()).rejects.toThrow('the agent dies');
    },
    recover: async (...more: readonly string[]) => {
      const reason = ['--standalone', '--note', 'the others are healthy'];
      return runCli(['recover', 'c1/m1', '--config', config, ...reason, ...more, '--yes']);
    },
    end: async () => {
      const record = await recordStoreOf(files, root).read();
      const [family, lastIndex] = await Promise.all(
        ['setting', 'ready'].map((name) => readFile(join(root, 'run', name), 'utf8')),
      );
      return { is: record?.migration?.phase ?? record?.lastEnded?.result, family, lastIndex };
    },
  };
}

const pairs = [
  ['boltdb', 'wal'],
  ['boltdb', 'boltdb'],
  ['local', 'renamed'],
  ['renamed', 'local'],
] as const;

/**
 * Each pair goes to its target and back. It also has one of the later kill points, or all by
 * QUORUMSHIFT_LONG=1. activities/steps/in-place-crash.test.ts kills at every operation.
 */
describe.runIf(process.geteuid?.() === 0).each(pairs)(
  'recover in place from %s to %s [CUT-15] [OPS-1]',
  (from, to) => {
    const hasPoint = (i: number) => isLong || pairs[i]?.join() === [from, to].join();

    test('continues from the fence, and then rolls back with a later write', async () => {
      const { dieIn, recover, write, end } = await machineWith([from, to]);
      await dieIn('fence');
      expect(await recover()).toMatchObject({ code: 0 });
      expect(await end()).toEqual({ is: 'soak', family: to, lastIndex: '1' });
      await write();
      expect(await recover('--rollback')).toMatchObject({ code: 0 });
      expect(await end()).toEqual({ is: 'rolled-back', family: from, lastIndex: '2' });
    });

    test.runIf(hasPoint(0))(
      'rolls back with a write on a target whose admission the record lacks [I10]',
      async () => {
        const { dieIn, recover, write, end } = await machineWith([from, to]);
        await dieIn('admit');
        await write();
        expect(await recover('--rollback')).toMatchObject({ code: 0 });
        expect(await end()).toEqual({ is: 'rolled-back', family: from, lastIndex: '2' });
      },
    );

    const points = [
      ['rollback-fence', true, '2'],
      ['admit', true, '3'],
      ['unfence', false, '2'],
    ] as const;
    test.each(points.filter((_, i) => hasPoint(i + 1)))(
      'ends a rollback that died in %s [CUT-5]',
      async (phase, writes, lastIndex) => {
        const { dieIn, recover, write, end } = await machineWith([from, to]);
        await dieIn(phase, { writes });
        if (phase !== 'rollback-fence') await write();
        expect(await recover('--rollback')).toMatchObject({ code: 0 });
        expect(await end()).toEqual({ is: 'rolled-back', family: from, lastIndex });
      },
    );
  },
);
