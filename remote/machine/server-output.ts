/**
 * What a server or its hook said about a failure. The output may contain secrets, so it goes
 * straight to the operator's terminal, and never through Temporal.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { unitNamedIn } from '../../activities/server/find-server.ts';
import { serverOutputFile } from '../../activities/server/server-output.ts';
import { outputFile } from '../../core/text/output-file.ts';
import { runTool } from '../../storage/os/run-command.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { agentConfigFile, home, type OutputQuestion } from '../contract.ts';
import { logExcerpt } from '../log-excerpt.ts';

/** A crash may print the stacks of hundreds of goroutines, and systemd repeats a failed start. */
const readLines = 10_000;
const shownLines = 12;

export async function serverOutput({
  replica,
  period,
  command,
}: OutputQuestion): Promise<string[]> {
  if (period === null) {
    const { stateDir } = await readAgentConfig(agentConfigFile);
    const file =
      command === undefined
        ? serverOutputFile(stateDir, replica)
        : join(stateDir, outputFile(replica, command));
    return (await readFile(file, 'utf8').catch(() => ''))
      .split('\n')
      .filter(Boolean)
      .slice(-shownLines);
  }
  const unit = await unitOf(replica.cluster);
  if (unit === undefined) return [];
  const times = [`--since=@${period.sinceMs / 1000}`, `--until=@${period.untilMs / 1000}`];
  const args = [
    `--unit=${unit}`,
    ...times,
    '--reverse',
    `--lines=${readLines}`,
    '--output=cat',
    '--quiet',
  ];
  const { stdout } = await runTool('journalctl', args, { maxBuffer: 2 ** 26 });
  return logExcerpt(stdout.split('\n'), shownLines);
}

/**
 * Reads the name of the server's unit from the hooks that `migrate` or `init` has written, in any
 * release.
 */
export async function unitOf(cluster: string): Promise<string | undefined> {
  const scripts = ['', 'hook-'].map((prefix) =>
    readFile(`${home}/${prefix}${cluster}-hooks`, 'utf8').catch(() => ''),
  );
  return unitNamedIn((await Promise.all(scripts)).join('\n'));
}
