/** The user and the configuration of an agent that gets a cluster, beside any others. Pure. */
import { configPath, keyDir } from '../../core/installed-paths.ts';
import { secretNames } from '../../remote/contract.ts';
import { agentConfigSchema, type AgentConfig } from '../../schemas/agent-config.ts';
import { checkYaml, problemText } from '../../schemas/parsing/yaml-file.ts';
import { merged, settingsIn, unitedLists, within, withSettings } from '../../install/kept-edits.ts';
import { refused, secretPath, type Settings, type WantedMachine } from './plan.ts';

export interface AgentUser {
  readonly user: string;
  /** Null unless this enrollment makes it root, and the operator has not asked for that. */
  readonly whyRoot: string | null;
}

/** An agent never loses rights, because its other clusters and its hooks may need them. */
export function agentUser(wanted: WantedMachine, asked: string | undefined): AgentUser {
  const { host, owner, units, survey } = wanted;
  const present = (survey.agent ?? survey.storageHost)?.user;
  const lacksPolkit = units.length > 0 && !survey.hasPolkit;
  const isShared = present !== undefined && present !== owner.user;
  const whyRoot =
    owner.whyRoot ??
    (isShared ? `one agent must serve the storage of both ${present} and ${owner.user}` : null) ??
    (lacksPolkit
      ? 'only polkit 0.106 or later could let another user stop the server, and it is missing or masked'
      : null);
  const user = asked ?? (whyRoot === null ? owner.user : 'root');
  if (user === present) return { user, whyRoot: null };
  if (user !== 'root' && present !== undefined)
    throw refused(host, `its agent runs as ${present}; omit --user, or remove its clusters first`);
  if (user !== 'root' && (whyRoot !== null || user !== owner.user))
    throw refused(
      host,
      `the agent cannot run as ${user}, because ${whyRoot ?? `${owner.user} owns the storage`}; omit --user`,
    );
  if (survey.storageHost !== null) {
    throw refused(
      host,
      `its agent would run as root, and so must its storage host, which this command never restarts; in both units, set User=root and remove CapabilityBoundingSet, and restart them`,
    );
  }
  return { user, whyRoot: asked === undefined ? whyRoot : null };
}

/** The members that an agent from `setup` was configured for before its first enrollment. */
export function handWrittenEntries(
  { survey: { agent, config, files }, settings }: WantedMachine,
  cluster: string,
): Settings {
  const present = within(settingsIn(files[configPath('agent')])['replicas']);
  const names = Object.keys(within(settings['replicas'])).filter(
    (name) =>
      agent?.isOurs === false && (name in present || config?.clusters[cluster] !== undefined),
  );
  return Object.fromEntries(names.map((name) => [name, present[name] ?? {}]));
}

export function agentSettings(
  { host, survey, roots, settings, secrets, overrides: { url, serverName } }: WantedMachine,
  {
    cluster,
    last,
    handWritten,
  }: { readonly cluster: string; readonly last: Settings; readonly handWritten: Settings },
): { readonly text: string; readonly written: Settings; readonly config: AgentConfig } {
  const before = survey.files[configPath('agent')];
  const present: Settings = { replicas: {}, ...settingsIn(before) };
  const kept = within(
    merged({ replicas: {}, ...(before !== undefined && last) }, present, settings),
  );
  const replicas = { ...within(kept['replicas']) };
  const paths = secretNames
    .filter((name) => name in secrets)
    .map((name) => [name, secretPath(cluster, name)] as const);
  const given = {
    ...Object.fromEntries(paths),
    ...(url && { url }),
    ...(serverName && { serverName }),
  };
  for (const [name, wanted] of Object.entries(within(settings['replicas']))) {
    // A member without an entry could not migrate, and an option overrides an edit.
    const entry = within(
      name in handWritten ? within(present['replicas'])[name] : (replicas[name] ?? wanted),
    );
    const adapter =
      entry['adapter'] ?? survey.config?.clusters[cluster]?.adapter ?? within(wanted)['adapter'];
    replicas[name] =
      Object.keys(given).length === 0
        ? entry
        : { ...entry, adapter: { ...within(adapter), ...given } };
  }
  const signing = within(kept['signing']);
  const written = {
    host,
    ...kept,
    // An agent that was unsigned for lack of keys now gets them.
    signing: 'keyDir' in signing ? signing : { ...signing, keyDir, enforce: true },
    ...unitedLists(present, { ...settings, roots }),
    replicas,
  };
  const text = withSettings(before, written);
  const checked = checkYaml(text, agentConfigSchema);
  if (!checked.ok)
    throw refused(
      host,
      `with its edits, ${configPath('agent')} would be invalid: ${checked.problems.map(problemText).join('; ')}`,
    );
  const { stateDir } = survey.config ?? agentConfigSchema.parse({ host, roots });
  if (checked.value.stateDir !== stateDir && (survey.config !== null || survey.records.length > 0))
    throw refused(host, `its records are in ${stateDir}, so "stateDir" must stay that`);
  return { text, written, config: checked.value };
}
