/**
 * `quorumshift migrate`: migrates one cluster without an installed control plane. It has no engine
 * of its own. It uploads agents, runs the control plane of `dev`, and makes an operator's requests.
 */
import type { ProgramName } from '../../core/raft/programs.ts';
import { Machines } from '../../remote/machines.ts';
import { requireNodeArchives } from '../../remote/runtime/official-node.ts';
import { uploadChoice } from '../../remote/upload-choice.ts';
import { currentWait } from '../../remote/waits.ts';
import { findJob } from '../migrate/find-job.ts';
import { readGiven, requireSiteOptions, usage, type MigrateOptions } from '../migrate/options.ts';
import { requireTemporal } from '../migrate/own-control-plane.ts';
import { runJob } from '../migrate/run-job.ts';
import { showStatus } from '../migrate/status.ts';
import { Display } from '../migrate/text/display.ts';
import { sudoPasswords } from '../migrate/text/prompts.ts';
import { interruptedCode } from '../stop-signals.ts';
import { print } from '../text/output.ts';

export async function migrate(program: ProgramName | undefined, given: MigrateOptions) {
  const options = { ...given, program };
  requireUsable(options);
  const { sudoPasswordFile, remoteDir: directory } = options;
  const password = sudoPasswords(sudoPasswordFile && (await readGiven(sudoPasswordFile)));
  if (options.status === true) return showStatus(options, password);
  // Text for people does not mix with JSON.
  const display = new Display(options.output === 'text' ? process.stdout : process.stderr);
  const { say } = display;
  display.breakSilence(currentWait);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.once(signal, () => {
      display.end();
      say(
        'interrupted; a stopped server restarts by itself, but nothing else happens, not even the probes of the soak, until you run the same command again',
      );
      process.exit(interruptedCode);
    });
  }
  const tools = program === undefined ? [] : ['curl'];
  const upload = uploadChoice({ env: process.env, say, nodeArchives: options.nodeArchive });
  const beforeUpload = () => requireTemporal(options, say);
  const machines = new Machines({ upload, beforeUpload, password, directory, tools, say });
  let failure: unknown;
  try {
    const found = await findJob(machines, options, say);
    const { cluster, rolloutId } = found.rollout;
    if ('hasWork' in found && !found.hasWork) {
      const result = { t: 'migrate', cluster, outcome: 'unchanged', warnings: found.notes };
      const text = `${options.ssh === undefined ? 'This' : 'Every'} server is on ${options.to} already.`;
      print(options.output, result, () => [text, ...found.notes].join('\n\n'));
    } else if ('runId' in found && options.dryRun === true) {
      const result = { t: 'migrate', cluster, rolloutId, outcome: 'open' };
      print(options.output, result, () => `Migration ${rolloutId} is open, and would continue.`);
    } else await runJob({ options, machines, display }, found);
  } catch (error) {
    failure = error;
    throw error;
  } finally {
    await machines.close(failure);
  }
}

function requireUsable(options: MigrateOptions): void {
  const { program, inventory, policy, agentConfig, yes, dryRun, rollback } = options;
  if (program !== undefined && (inventory ?? policy ?? agentConfig) !== undefined)
    throw usage('name either a program, or --inventory and --policy');
  if (options.gate?.trim() === '') throw usage('--gate needs a command');
  requireSiteOptions(options);
  requireNodeArchives(options.nodeArchive);
  if (!(yes ?? dryRun ?? options.status ?? rollback ?? process.stdin.isTTY))
    throw usage('migrate needs a terminal to ask for confirmation; use --yes or --dry-run');
}
