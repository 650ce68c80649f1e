/**
 * Turns the description of a server's agent, or of another role, into its files. Pure. `init`,
 * `setup`, `enroll` and `migrate` differ only in where they get a description, and in which
 * existing files they keep. change-files.ts writes the result.
 */
import { basename } from 'node:path';

import { stringify } from 'yaml';

import { fail } from '../core/errors.ts';
import {
  configPath,
  environmentPath,
  polkitDirectory,
  unitPath,
  type Role,
} from '../core/installed-paths.ts';
import { withVariables } from './environment-file.ts';
import { withSettings, type Settings } from './kept-edits.ts';

/** What an agent needs for the servers of its machine. */
export interface ServerDescription<Config = Settings> {
  /** The settings of `agent.json`. */
  readonly config: Config;
  /** The hooks' scripts, with the paths at which the configuration expects them. */
  readonly scripts: readonly { readonly path: string; readonly text: string }[];
  /** The units that they stop and start. */
  readonly units: readonly string[];
}

/** A part that is absent stays as the machine has it. */
export interface Installation extends Partial<ServerDescription> {
  readonly role: Role;
  /** By default root. */
  readonly user?: string;
  /** The connection to Temporal. */
  readonly variables?: Readonly<Record<string, string>>;
  /** The text of the role's unit, for a machine that has none. */
  readonly unit?: string;
}

export interface NewFile {
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

export interface WantedFile extends NewFile {
  readonly kind: 'script' | 'rule' | 'config' | 'environment' | 'unit';
}

/**
 * Each file precedes those that name it.
 * @param present the machine's files by their paths, whose comments stay
 * @throws `usage.invalid`
 */
export function wantedFiles(
  installation: Installation,
  present: Readonly<Record<string, string>> = {},
): WantedFile[] {
  const { role, user = 'root', config, scripts = [], units = [], variables, unit } = installation;
  const file = (kind: WantedFile['kind'], path: string, text = present[path]): WantedFile[] =>
    text === undefined ? [] : [{ kind, path, text, mode: modes[kind] }];
  const own = configPath(role);
  return [
    ...scripts.flatMap(({ path, text }) => file('script', path, text)),
    ...(user === 'root' ? [] : units.map((name) => ruleFile(user, name))),
    ...file(
      'config',
      own,
      config && (own.endsWith('.yaml') ? stringify(config) : withSettings(present[own], config)),
    ),
    ...(role === 'host'
      ? []
      : file(
          'environment',
          environmentPath,
          variables && withVariables(present[environmentPath] ?? '', variables),
        )),
    ...file('unit', unitPath(role), present[unitPath(role)] ?? unit),
  ];
}

/**
 * systemd reads the environment as root, and it may have an API key. A configuration may have a
 * webhook's URL, or a token among a hook's arguments, so only the service's group reads it.
 */
const modes = { script: 0o755, rule: 0o644, config: 0o640, environment: 0o600, unit: 0o644 };

/** For one directory, as `init` and `migrate` keep them, with the configuration first. */
export function portableFiles(server: ServerDescription, prefix = ''): NewFile[] {
  return wantedFiles({ ...server, role: 'agent' })
    .toReversed()
    .map(({ path, text, mode }) => ({ path: prefix + basename(path), text, mode }));
}

export function ruleFile(user: string, name: string): WantedFile {
  if (!/^([\w@:.-]|\\x[\da-f]{2})+$/i.test(name))
    throw fail('usage.invalid', { reason: `"${name}" is not the name of a unit` });
  const service = name.endsWith('.service') ? name : `${name}.service`;
  const [subject, unit] = [user, service].map((text) => JSON.stringify(text));
  const text = `// Lets Quorumshift's agent stop and start this service.
polkit.addRule(function (action, subject) {
  if (action.id == "org.freedesktop.systemd1.manage-units" && subject.user == ${subject} &&
      action.lookup("unit") == ${unit} &&
      ["start", "stop", "reset-failed"].indexOf(action.lookup("verb")) >= 0)
    return polkit.Result.YES;
});
`;
  const path = `${polkitDirectory}/50-quorumshift-${service}.rules`;
  return { kind: 'rule', path, text, mode: modes.rule };
}
