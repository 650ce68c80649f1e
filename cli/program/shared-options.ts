/** Options that several commands share: the control plane's address, and the input of a rollout. */
import { InvalidArgumentError, Option, type Command } from 'commander';

import { standingNames, type Override } from '../../core/migration/overrides.ts';
import { parseCount, parseDuration } from '../text/output.ts';

export function addTemporalOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--address <host:port>', 'address of the Temporal frontend').env(
        'TEMPORAL_ADDRESS',
      ),
    )
    .addOption(new Option('--namespace <name>', 'Temporal namespace').env('TEMPORAL_NAMESPACE'));
}

export function addConnectionOptions(command: Command): Command {
  return addApiOption(addTemporalOptions(command));
}

export function liftOption(description: string): Option {
  return new Option('--lift <ids>', description).argParser((text) => {
    if (/^[\da-f]{8}(,[\da-f]{8})*$/.test(text)) return text.split(',');
    if (text === 'none') return [];
    throw new InvalidArgumentError('Copy the ids from the printed command, or give "none".');
  });
}

export function addApiOption(command: Command): Command {
  return command.addOption(
    new Option(
      '--api <url>',
      'use this API instead of Temporal, with the token in QUORUMSHIFT_API_TOKEN',
    ).env('QUORUMSHIFT_API'),
  );
}

export function addControlStoreOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--control-dir <dir>', "directory of the control plane's store").env(
        'QUORUMSHIFT_CONTROL_DIR',
      ),
    )
    .addOption(
      new Option(
        '--control-config <file>',
        'configuration file of the control plane, instead of --control-dir',
      ).env('QUORUMSHIFT_CONTROL_CONFIG'),
    );
}

/** Adds `--reason` to a command whose `--note` has the meaning that `--reason` has elsewhere. */
export function addReasonForNote(command: Command): Command {
  return command
    .addOption(new Option('--reason <text>', 'the same as --note'))
    .on('option:reason', (text: string) => command.setOptionValueWithSource('note', text, 'cli'));
}

export function keyDirOption(description: string): Option {
  return new Option('--key-dir <dir>', description).env('QUORUMSHIFT_KEY_DIR');
}

/**
 * Adds the options for a rollout's inventory, policy and overrides.
 * @param without explains what happens if `--inventory` is not given
 */
export function addRolloutInput(
  command: Command,
  without = 'by default the stored one, with --api or --control-config',
): Command {
  return command
    .option('--inventory <file>', `file of clusters, members and machines; ${without}`)
    .requiredOption('--policy <file>', 'file of targets, waves and safety settings')
    .addOption(allowOption());
}

export function addSelection(command: Command): Command {
  return command
    .option('--clusters <names...>', 'only these clusters, in this order')
    .option('--label <name=value...>', 'only clusters with all of these labels');
}

/** Adds `--watch` to a status or `--wait` to a request. The exit code then reports the outcome. */
export function addWatchOptions(
  command: Command,
  {
    flags,
    states,
  }: { readonly flags: '-w, --watch' | '--wait'; readonly states: readonly string[] },
): Command {
  const implied = flags === '--wait' ? { wait: true } : { watch: true };
  const parseState = (text: string) => {
    if (states.includes(text)) return text;
    const usual = states.slice(0, 8).join(', ');
    throw new InvalidArgumentError(
      `must be a phase or state: ${usual}, … (docs/reference/command-line.md)`,
    );
  };
  return command
    .option(
      flags,
      'wait until it ends; the exit code gives the outcome (docs/reference/command-line.md)',
    )
    .addOption(
      new Option('--until <state>', `stop watching at this phase or state, such as ${states[0]}`)
        .argParser(parseState)
        .implies(implied),
    )
    .addOption(
      new Option('--timeout <time>', 'stop watching after this time, such as 30m')
        .argParser(parseDuration)
        .implies(implied),
    );
}

export function allowOption(offered: readonly Override[] = standingNames): Option {
  const names = offered.join(', ');
  const parse = (text: string) => {
    const name = offered.find((known) => known === text);
    if (name === undefined) throw new InvalidArgumentError(`must be one of ${names}`);
    return name;
  };
  return new Option('--allow <name>', `override a refusal; repeatable: ${names}`).argParser(
    (text, earlier?: readonly Override[]) => [...(earlier ?? []), ...text.split(',').map(parse)],
  );
}

export function measureOption(): Option {
  return new Option('--measure <n>', 'number of clusters whose agents are asked for sizes')
    .argParser(parseCount)
    .default(5);
}

export function waitAtStartOption(): Option {
  return new Option('--wait', 'at the start, wait for Temporal and the store instead of exiting');
}
