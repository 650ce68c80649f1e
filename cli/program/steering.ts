/** Declares the commands of a table of steering requests. */
import { Argument, Option, type Command } from 'commander';

import type { SteeringRequests } from '../../client/steering-requests.ts';
import { exitCodes } from '../../core/error-codes/definition.ts';
import { lossNames } from '../../core/migration/losses.ts';
import type { BodyName } from '../../schemas/http/steering.ts';
import { parseLimit } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import {
  addControlStoreOptions,
  addWatchOptions,
  allowOption,
  liftOption,
} from './shared-options.ts';

type CommandName<Requests> = {
  [Name in keyof Requests]: Requests[Name] extends { readonly command: null } ? never : Name;
}[keyof Requests];

/** The export that carries a command out. */
type ActionName<Name> = Name extends 'pass-gate' ? 'passGate' : Name;

type Action = (...given: never[]) => Promise<void>;

interface SteeredCommands<Requests> {
  /** Declares a command with its subject. */
  readonly declare: (name: string, description: string, example?: string) => Command;
  /** The choices of `--until`. */
  readonly states: readonly string[];
  /** Loads the action of each command, under the command's name. */
  readonly load: () => Promise<Record<ActionName<CommandName<Requests>> & string, Action>>;
  /** Options that the API does not have. Each replaces the body's option of the same name. */
  readonly options?: Partial<Record<CommandName<Requests>, readonly Option[]>>;
}

export function reasonOption(): Option {
  return new Option('--reason <text>', 'reason to record in the audit log');
}

const reason = reasonOption().default('operator');

const dryRun = new Option('--dry-run', 'only say which serving nodes it would stop').conflicts([
  'wait',
  'cancel',
  'fromRecord',
]);

const resumeHelp = `
Exit code ${exitCodes.needsOperator}: a stop, another pause or a member's rollback still stands.
The output names it, and prints the --lift that ends it.`;

const resumeOptions = [
  new Option(
    '--if-interrupted',
    'only continue an interrupted run, and lift no pause or stop; safe to repeat',
  ).conflicts('lift'),
  liftOption('end only these decisions, as the status prints them, or "none"; safe to repeat'),
];

/** The command-line arguments and options for each kind of request body. */
const inputs: Readonly<Record<BodyName, readonly (Argument | Option)[]>> = {
  plain: [],
  hold: [],
  resume: resumeOptions,
  fleetResume: [
    ...resumeOptions,
    new Option(
      '--clusters <names>',
      'migrate these clusters again, although a person has rolled them back',
    )
      .argParser((text) => text.split(','))
      .conflicts('ifInterrupted'),
  ],
  overrides: [],
  reason: [reason],
  rate: [
    new Argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit').argParser(
      parseLimit,
    ),
  ],
  proof: [new Option('--proof <digest>', 'digest of the proof').makeOptionMandatory()],
  loss: [new Argument('<loss>', 'a loss that the status offers').choices(lossNames), reason],
  member: [
    new Argument('<member>'),
    new Option(
      '--departed',
      'give up a member that has left the Raft configuration or was rebuilt, and keep its copies',
    ),
  ],
  memberOrAll: [
    new Option(
      '--member <name>',
      'roll back only this member; it stays so until resume --lift or skip',
    ),
    reason,
  ],
  cluster: [new Argument('<cluster>')],
  some: [
    new Option('--only <names>', 'finalize no others than these, separated by commas').argParser(
      (text) => text.split(','),
    ),
  ],
  gate: [new Argument('<gate>'), reasonOption().makeOptionMandatory()],
  wave: [new Option('--wave <name>', 'refuse unless this is the wave that needs approval')],
};

export function addSteering<Requests extends SteeringRequests>(
  requests: Requests,
  { declare, states, load, options }: SteeredCommands<Requests>,
): void {
  for (const [key, request] of Object.entries(requests)) {
    if (request.command === null) continue;
    const name = key as CommandName<Requests>;
    const { example, explains, holds, waits, confirms, overrides } = request.command ?? {};
    const own = options?.[name] ?? [];
    const command = declare(key, request.description, example);
    if (waits) addWatchOptions(command, { flags: '--wait', states });
    if (explains) command.addOption(reasonOption());
    if (holds) addControlStoreOptions(command);
    if (overrides) command.addOption(allowOption(overrides));
    for (const input of inputs[request.body]) {
      if (input instanceof Argument) command.addArgument(input);
      else if (own.every(({ long }) => long !== input.long)) command.addOption(input);
    }
    for (const option of own) command.addOption(option);
    if (key === 'resume') command.addHelpText('after', resumeHelp);
    if (key === 'rollback') command.addOption(dryRun);
    if (confirms) command.option('--yes', 'do not ask for confirmation');
    const exported = key.replace('-gate', 'Gate') as ActionName<typeof name> & string;
    command.action(onDemand(load)((actions): (() => Promise<void>) => actions[exported]));
  }
}
