/**
 * What a server itself said about a failure. It may contain secrets, so it goes straight to the
 * operator's terminal, and never through Temporal.
 */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';

import { unitNamedIn } from '../../activities/server/find-server.ts';
import { serverOutputFile } from '../../activities/server/server-output.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { agentConfigFile, home, type OutputQuestion } from '../contract.ts';

/** systemd repeats a failed start, and adds several lines of its own each time. */
const readLines = 80;
const shownLines = 12;

export async function serverOutput({ replica, period }: OutputQuestion): Promise<string[]> {
  if (period === null) {
    const file = serverOutputFile((await readAgentConfig(agentConfigFile)).stateDir, replica);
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
  const { stdout } = await promisify(execFile)('journalctl', args);
  return [...new Set(stdout.split('\n').filter(Boolean))].slice(0, shownLines).toReversed();
}

/** From the hooks that `migrate` or `init` has written, in any release. */
async function unitOf(cluster: string): Promise<string | undefined> {
  const scripts = ['', 'hook-'].map((prefix) =>
    readFile(`${home}/${prefix}${cluster}-hooks`, 'utf8').catch(() => ''),
  );
  return unitNamedIn((await Promise.all(scripts)).join('\n'));
}
