/** `quorumshift setting`. It fails with one line, which the agent quotes in its own error. */
import { resolve } from 'node:path';

import { hasCode, messageOf } from '../../core/errors.ts';
import type { LogStore, ProgramName } from '../../core/raft/programs.ts';
import { checkSetting, writeSetting } from '../../install/setting-files.ts';

interface SettingOptions {
  readonly serverConfig: string;
  readonly alsoReads?: readonly string[];
  readonly configFormat?: string;
  readonly write?: LogStore;
  readonly memory?: string;
}

export async function setting(program: ProgramName, options: SettingOptions): Promise<void> {
  const { serverConfig, alsoReads = [], configFormat, write, memory } = options;
  const { QUORUMSHIFT_DIRECTION: direction, QUORUMSHIFT_MIGRATION: migration = 'none' } =
    process.env;
  const request = {
    program,
    config: serverConfig && resolve(serverConfig),
    others: alsoReads,
    format: configFormat || undefined,
    isRollback: direction === 'back',
    memory: memory === undefined ? null : { path: memory, migration },
  };
  try {
    await (write === undefined ? checkSetting(request) : writeSetting(request, write));
  } catch (error) {
    const remedy =
      ': remove the link, or name its target with --server-config (in a hook, config=)';
    process.stderr.write(
      `${messageOf(error)}${hasCode(error, 'path.foreign-link') ? remedy : ''}\n`,
    );
    process.exitCode = 1;
  }
}
