import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { exitCodes } from '../../../core/error-registry.ts';
import { replicaText } from '../../../core/ids.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { MigrationEnvironment } from '../support/migration-environment.ts';
import { runCli, type CliAnswer } from '../support/run-cli.ts';

describe.skipIf(missing('temporal'))('a command that watches a migration', () => {
  let environment: MigrationEnvironment;

  beforeAll(async () => {
    environment = await MigrationEnvironment.create(await sharedTemporal());
    await environment.start('agent');
  });

  afterAll(() => environment.close());

  function cli(command: string, name: string, ...more: readonly string[]): Promise<CliAnswer> {
    return runCli(environment, [command, `${replicaText(environment.replica)}-${name}`, ...more]);
  }

  async function start(name: string, ...more: readonly string[]): Promise<CliAnswer> {
    const source = await environment.unpack('basic-1', name);
    const target = ['--target', environment.uri('sqlite', `${name}-target`)];
    const sides = ['--source', source, ...(more.includes('--target') ? [] : target)];
    return cli('start', name, '--host', environment.host, '--standalone', ...sides, ...more);
  }

  /** What is printed into a pipe: a line for each change. */
  function changes({ stdout }: CliAnswer): string[] {
    const lines = stdout.split('\n').filter((line) => /^\d{4}-\d\d-\d\dT/.test(line));
    return lines.map((line) => line.split(' ').slice(2).join(' '));
  }

  test('exits with 0 when only finalize is left, and when the migration is finalized', async () => {
    const started = await start('kept', '--wait');
    expect(started).toMatchObject({ code: exitCodes.ok, stderr: '' });
    expect(changes(started).at(-1)).toMatch(/^waiting, finalize: /);
    expect(new Set(changes(started)).size).toBe(changes(started).length);

    const late = await cli('status', 'kept', '--timeout', '1s');
    expect(late).toMatchObject({ code: exitCodes.timedOut });
    expect(await cli('finalize', 'kept', '--yes')).toMatchObject({ code: exitCodes.ok });
    const ended = await cli('status', 'kept', '--watch');
    expect(ended).toMatchObject({ code: exitCodes.ok, stderr: '' });
    expect(changes(ended).at(-1)).toBe('outcome finalized');
    expect(await cli('status', 'kept', '--until', 'copy')).toMatchObject({ code: exitCodes.ok });
    const missed = await cli('status', 'kept', '--until', 'paused');
    expect(missed).toMatchObject({ code: exitCodes.missed });
  });

  test('exits with a distinct code if the migration is rolled back, abandoned or refused', async () => {
    const toApproval = ['--approval', 'manual', '--until', 'approval'];
    expect(await start('back', ...toApproval)).toMatchObject({ code: exitCodes.ok });
    expect(await cli('rollback', 'back')).toMatchObject({ code: exitCodes.ok });
    expect(await cli('status', 'back', '--watch')).toMatchObject({ code: exitCodes.rolledBack });

    expect(await start('left', ...toApproval)).toMatchObject({ code: exitCodes.ok });
    expect(await cli('abandon', 'left')).toMatchObject({ code: exitCodes.ok });
    expect(await cli('status', 'left', '--watch')).toMatchObject({ code: exitCodes.abandoned });

    const inside = environment.uri('rocksdb', 'refused/log');
    const refused = await start('refused', '--wait', '--target', inside);
    expect(refused).toMatchObject({ code: exitCodes.needsOperator });
    expect(changes(refused).join('\n')).toMatch(/^refused, places separate: /m);
  });
});
