/**
 * Computes the difference between what a machine has and what it should have. This module reads no
 * machine.
 */

import {
  linesAfter,
  machineKeys,
  newSigningKey,
  orderKeys,
  signingKeyFile,
  trustedKeysFile,
  type TrustedKey,
} from '../../control/signing/key-directory.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { configPath, environmentPath, keyDir, unitPath } from '../../core/installed-paths.ts';
import { unitText, withUser } from '../../install/unit-text.ts';
import { wantedFiles, type Installation, type WantedFile } from '../../install/wanted-files.ts';
import { digestOf, isSameText } from '../../remote/concealed-files.ts';
import { secretNames } from '../../remote/contract.ts';
import {
  commandPath,
  launcher,
  launcherText,
  receiptPath,
  temporalDirectory,
  type FileChange,
  type MachineChange,
  type Receipt,
  type Survey,
  type TemporalSettings,
} from '../../remote/enrollment.ts';
import { isOlder } from '../../remote/upload-needs.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { oldDiskNote } from './advice.ts';
import { agentSettings, agentUser, handWrittenEntries } from './agent-settings.ts';
import { settingsIn, unitedLists, withSettings } from '../../install/kept-edits.ts';
import {
  changesMachine,
  refused,
  secretPath,
  type EnrollOptions,
  type MachinePlan,
  type Settings,
  type WantedMachine,
} from './plan.ts';

export interface Terms {
  readonly cluster: string;
  readonly options: Pick<EnrollOptions, 'user' | 'listen'>;
  readonly addresses: Readonly<Record<string, string>>;
  readonly temporal: TemporalSettings;
  /** The keys that the control plane trusts. */
  readonly keys: readonly TrustedKey[];
  /** The digest of the upload. */
  readonly digest: string;
  readonly version: string;
}

type Script = Pick<WantedFile, 'path' | 'text'>;

export const commandText = `#!/bin/sh\nexec ${launcher} "$@"\n`;

/** The files that the agent reads only when it starts. */
const readAtStart = [launcher, environmentPath, configPath('agent'), unitPath('agent')];

/** The mode of an operator's own script, which may contain a password. */
const ownScriptMode = 0o750;

/** Plans the changes that give a machine what it should have. @throws `enroll.refused` */
export function planMachine(wanted: WantedMachine, terms: Terms): MachinePlan {
  return new Planning(wanted, terms).plan();
}

class Planning {
  readonly #wanted: WantedMachine;
  readonly #terms: Terms;
  readonly #survey: Survey;
  readonly #receipt: Receipt | undefined;
  readonly #handWritten: Settings;
  readonly #user: string;
  readonly #changesUser: boolean;
  readonly #files: FileChange[] = [];
  readonly #renewed: FileChange[] = [];
  /** The digests of the hooks and rules that `enroll` manages. */
  readonly #digests: Record<string, string> = {};
  readonly #actions: string[] = [];
  readonly #notes: string[] = [];

  constructor(wanted: WantedMachine, terms: Terms) {
    const { survey } = wanted;
    this.#receipt = survey.receipts.find(({ cluster }) => cluster === terms.cluster);
    const unit = wanted.overrides.unit ?? this.#receipt?.overrides['unit'];
    const units = wanted.isDiscovered || unit === undefined ? wanted.units : [unit];
    this.#handWritten = this.#receipt?.handWritten ?? handWrittenEntries(wanted, terms.cluster);
    const hasOwnHooks = Object.keys(this.#handWritten).length === wanted.members.length;
    this.#wanted = { ...wanted, units, ...(hasOwnHooks && { scripts: {} }) };
    this.#terms = terms;
    this.#survey = survey;
    // A routine run must not change the agent's user to root, as it would while a disk is not
    // mounted.
    const isEnrolled = this.#receipt?.settings['replicas'] !== undefined;
    const { user, whyRoot } = agentUser(
      this.#wanted,
      terms.options.user ?? (isEnrolled ? survey.agent?.user : undefined),
    );
    this.#user = user;
    this.#changesUser = survey.agent?.user !== user;
    if (whyRoot !== null) this.#notes.push(`the agent needs root, because ${whyRoot}`);
    if (user !== 'root' && !wanted.owner.mayConfigure)
      this.#notes.push(
        `${user} can compact, but not change the server’s configuration; another log store needs --user root`,
      );
  }

  plan(): MachinePlan {
    const { host, members, units } = this.#wanted;
    const { cluster, options, temporal } = this.#terms;
    const user = this.#user;
    const { written, config } = agentSettings(this.#wanted, {
      cluster,
      last: this.#receipt?.settings ?? {},
      handWritten: this.#handWritten,
    });
    this.#noteSettings(config);
    // Each file is planned before the files that refer to it.
    const keepsHooks =
      !this.#program() ||
      this.#survey.records.some(
        ({ replica, phase }) => replica.cluster === cluster && phase !== null,
      );
    const keys = this.#keys(config.signing?.keyDir ?? keyDir);
    this.#credentials();
    const wanted = Object.entries(this.#wanted.scripts).map(([path, text]) => ({ path, text }));
    // A migration rolls back with the generated hooks that it began with.
    const kept = wanted.filter(
      ({ path }) => keepsHooks && this.#wanted.isDiscovered && path in this.#survey.files,
    );
    const scripts = wanted.filter((script) => !kept.includes(script));
    const outdatedHooks = this.#noteKeptHooks(kept);
    const unit = unitText('agent', { ...options, user }, [launcher]);
    const { variables } = temporal;
    this.#install({ role: 'agent', user, config: written, scripts, units, variables, unit });
    const agent = this.#agent();
    const storageHost = this.#storageHost(config);
    this.#writeReceipt();
    const change = {
      files: this.#files,
      agent,
      storageHost,
      user,
      removed: null,
      former: this.#former(),
    };
    const { busy, agent: running, config: present } = this.#survey;
    const isHeld = busy !== null && running?.isActive === true && changesMachine(change);
    if (isHeld) this.#notes.push(`${busy}, and until that changes, only credentials are replaced`);
    const mayWait =
      keys.length === 0 &&
      members.every(({ member }) => present?.replicas[replicaText({ cluster, member })]);
    const isPostponed = isHeld && mayWait;
    const actions = isPostponed ? [] : this.#actions;
    if (this.#renewed.length > 0) actions.push('replace credentials');
    return {
      host,
      members: members.map(({ member }) => member),
      renewed: this.#renewed,
      change,
      keys,
      actions,
      notes: this.#notes,
      outdatedHooks,
      mayWait,
      ...(isPostponed && { postponed: busy }),
    };
  }

  /** Notes each kept hook that is outdated, and returns those that a later run replaces. */
  #noteKeptHooks(kept: readonly Script[]): string[] {
    return kept.flatMap((script) => {
      const { path, text } = script;
      if (isSameText(path, this.#survey.files[path] ?? null, text)) return [];
      if (this.#isEdited(script)) {
        this.#notes.push(
          `${path} was edited, and stays; to get the current one, delete it after the migration has ended`,
        );
        return [];
      }
      this.#notes.push(`${path} is outdated, and stays while a migration is open`);
      return path;
    });
  }

  /** Tells whether the machine's file has neither the wanted text nor one that `enroll` wrote. */
  #isEdited({ path, text }: Script): boolean {
    const { files, receipts } = this.#survey;
    const present = files[path];
    const known = [digestOf(text), ...receipts.map(({ digests }) => digests[path])];
    return present !== undefined && !known.includes(digestOf(present));
  }

  #noteSettings(config: AgentConfig): void {
    const { replicas: _merged, familyModules: _united, ...general } = this.#wanted.settings;
    const differing = Object.keys(general).filter(
      (name) => general[name] !== (config as Settings)[name],
    );
    const kept = [...differing, ...Object.keys(this.#handWritten)];
    if (kept.length > 0)
      this.#notes.push(`its agent keeps its own settings for ${kept.join(', ')}`);
    else if (this.#receipt === undefined && config.hooks.stop !== 'none')
      this.#notes.push(
        'the cluster gets its own hooks, so the agent’s general ones do not apply to it',
      );
  }

  #install(installation: Installation): void {
    for (const file of wantedFiles(installation, this.#survey.files)) {
      const { kind, path, text } = file;
      const getsUser = path === unitPath('agent') && this.#changesUser;
      if (kind === 'environment') this.#writeEnvironment(file);
      else if (kind === 'script' || kind === 'rule') this.#writeUnlessEdited(file);
      else this.#write(path, getsUser ? withUser(text, this.#user) : text);
    }
  }

  #write(path: string, text: string, mode = 0o644): void {
    const before = this.#survey.files[path] ?? null;
    const group = mode === ownScriptMode && { groupOf: this.#user };
    if (!isSameText(path, before, text)) this.#files.push({ path, before, text, mode, ...group });
  }

  /**
   * Plans a file that the agent reads at each use. If no text is given, only the file's owner may
   * change.
   */
  #writeCredential(path: string, given?: string, mode = 0o600): void {
    const before = this.#survey.files[path] ?? null;
    const withoutKey = this.#survey.withoutKeys?.[path];
    if (withoutKey !== undefined)
      this.#notes.push(
        `${path} has a private key, which is removed; replace that key, because the agent’s user could read it`,
      );
    // Earlier releases kept the line feed at the end of a token.
    const isKept = given === undefined || isSameText(path, before, `${given}\n`);
    const text = isKept ? (withoutKey ?? before) : given;
    if (text === null) return;
    const file = { path, before, text, mode, owner: this.#user };
    if ((before === null && this.#receipt === undefined) || this.#changesUser)
      this.#files.push(file);
    else if (!isSameText(path, before, text) || this.#survey.unreadable?.includes(path))
      this.#renewed.push(file);
  }

  /**
   * Plans the program's upgrade.
   * @returns false if the program that the machine keeps may be too old for the hooks
   */
  #program(): boolean {
    const { agent, storageHost, version: present, files } = this.#survey;
    const { version, digest } = this.#terms;
    if (agent?.isOurs === false)
      this.#notes.push('its agent was installed by hand, and keeps its program');
    const isForUnit =
      agent?.isOurs !== false || (storageHost?.isOurs ?? this.#wanted.storageHost !== null);
    const isForHooks = Object.values(this.#wanted.scripts).some((text) => text.includes(launcher));
    if (!isForUnit && !isForHooks) return true;
    if (present !== null && isOlder(version, present)) {
      this.#notes.push(`it keeps ${present}, which is newer than this command`);
      return true;
    }
    if (present !== null && this.#survey.busy !== null && agent?.isActive === false) {
      this.#notes.push(`it keeps its program for now, because ${this.#survey.busy}`);
      return false;
    }
    this.#write(launcher, launcherText(digest), 0o755);
    if (isForUnit) this.#write(commandPath, files[commandPath] ?? commandText, 0o755);
    if (present === null || files[launcher] === launcherText(digest)) return true;
    this.#actions.push(
      present === version
        ? `upgrade to this build of ${version}`
        : `upgrade ${present} to ${version}`,
    );
    if (storageHost?.isOurs === true)
      this.#notes.push('its storage host is upgraded when you restart it');
    return true;
  }

  /** Plans the machine's key files. @returns the lines for the control plane */
  #keys(directory: string): TrustedKey[] {
    const { host: name } = this.#wanted;
    const { keys } = this.#terms;
    const { key: present, trusted, files, config } = this.#survey;
    if (orderKeys(keys).includes(present ?? ''))
      throw refused(
        name,
        `its ${signingKeyFile(directory)} signs orders, so an agent must not have it; move that file away`,
      );
    if (keys.some((one) => one.key === present && (one.isRevoked || one.name !== name)))
      throw refused(
        name,
        `its key is revoked, or is another machine’s; if you trust this machine, delete ${signingKeyFile(directory)} there`,
      );
    const { key, text } = present === null ? newSigningKey() : { key: present, text: undefined };
    const own = { role: 'machine', name, key, isRevoked: false } as const;
    const lacking = [...keys.filter(({ role }) => role === 'orders'), own].filter((one) => {
      const there = trusted.find((it) => it.key === one.key);
      return one.isRevoked ? there?.isRevoked === false : there === undefined;
    });
    const list = files[trustedKeysFile(directory)] ?? '';
    this.#writeCredential(signingKeyFile(directory), text);
    this.#writeCredential(trustedKeysFile(directory), list + linesAfter(list, lacking), 0o644);
    if (config !== null && config.signing?.keyDir === undefined)
      this.#notes.push('its agent will require signed orders, also for its other replicas');
    const enrolled = machineKeys(keys, name);
    if (enrolled.includes(key)) return [];
    if (enrolled.length > 0)
      this.#notes.push(
        `it lacks the key that is enrolled for its name, so that key is revoked; ${oldDiskNote}`,
      );
    return [...enrolled.map((earlier) => ({ ...own, key: earlier, isRevoked: true })), own];
  }

  #credentials(): void {
    const { cluster, temporal } = this.#terms;
    const { receipts } = this.#survey;
    for (const one of new Set([cluster, ...receipts.map((receipt) => receipt.cluster)])) {
      const given = one === cluster ? this.#wanted.secrets : {};
      for (const name of secretNames) this.#writeCredential(secretPath(one, name), given[name]);
    }
    for (const path of new Set(Object.values(temporal.variables)))
      if (path.startsWith(`${temporalDirectory}/`))
        this.#writeCredential(path, temporal.files[path]);
  }

  #writeEnvironment({ path, text, mode }: WantedFile): void {
    const before = this.#survey.files[path] ?? null;
    if (isSameText(path, before, text)) return;
    // A migration cannot leave its step while the agent's API key is refused.
    const isUrgent =
      this.#survey.busy !== null &&
      this.#survey.agent?.isActive === true &&
      this.#receipt !== undefined;
    (isUrgent ? this.#renewed : this.#files).push({ path, before, text, mode });
    if (isUrgent)
      this.#notes.push(
        `${this.#survey.busy}, so run "systemctl restart quorumshift-agent" there yourself, to apply ${environmentPath}`,
      );
  }

  #writeUnlessEdited({ kind, path, text, mode }: WantedFile): void {
    const { agent, files, receipts } = this.#survey;
    const present = files[path];
    const known = receipts.flatMap((receipt) => receipt.digests[path] ?? []);
    // A rule that `setup` has written remains the operator's.
    if (agent?.isOurs === false && present === text && known.length === 0 && kind === 'rule')
      return;
    if (!this.#isEdited({ path, text })) {
      this.#write(
        path,
        text,
        kind === 'script' && !this.#wanted.isDiscovered ? ownScriptMode : mode,
      );
      this.#digests[path] = digestOf(text);
    } else this.#notes.push(`${path} was edited, and stays; delete it to get the current one`);
  }

  #agent(): MachineChange['agent'] {
    const { agent, files, version } = this.#survey;
    const { listen = '' } = this.#terms.options;
    if (files[unitPath('agent')]?.includes(listen) === false)
      this.#notes.push(
        `--listen is not applied, because ${unitPath('agent')} exists; add it there`,
      );
    const isWhole =
      agent !== null && agent.isActive && agent.isEnabled && (version !== null || !agent.isOurs);
    if (isWhole && !this.#files.some(({ path }) => readAtStart.includes(path))) return 'keep';
    if (agent !== null && this.#receipt === undefined)
      this.#actions.push(`add ${this.#terms.cluster}`);
    if (agent === null) this.#actions.push(`install the agent ${this.#terms.version}`);
    else this.#actions.push(agent.isActive ? 'restart the agent' : 'start the agent');
    return 'restart';
  }

  #storageHost({
    stateDir,
    hostAdminSocket: adminSocket,
  }: AgentConfig): MachineChange['storageHost'] {
    const { storageHost: wanted } = this.#wanted;
    const { storageHost: present, files } = this.#survey;
    if (wanted === null) return 'keep';
    const path = configPath('host');
    const own =
      files[path] === undefined ? { ...wanted, stateDir, adminSocket } : settingsIn(files[path]);
    const unit = unitText('host', { user: this.#user }, [launcher]);
    this.#install({ role: 'host', config: { ...own, ...unitedLists(own, wanted) }, unit });
    if (present?.isActive === true && this.#files.some((file) => file.path === path))
      this.#notes.push(`its storage host reads the new ${path} when you restart it`);
    if (present !== null && (present.isEnabled || !present.isOurs)) return 'keep';
    this.#actions.push('install the storage host');
    return 'start';
  }

  /**
   * Plans the receipt. The receipt is written after its files, so that the files of the last run do
   * not look edited after an interruption. In a first run, a receipt without settings also precedes
   * the files, so that they can be removed.
   */
  #writeReceipt(): void {
    const { name, overrides, units, roots, settings } = this.#wanted;
    const { cluster, addresses } = this.#terms;
    const receipt: Receipt = {
      format: 'quorumshift-enrollment/1',
      addresses,
      name,
      overrides: { ...this.#receipt?.overrides, ...overrides },
      units: [...units],
      roots: [...roots],
      settings,
      handWritten: this.#handWritten,
      digests: { ...this.#receipt?.digests, ...this.#digests },
    };
    const path = receiptPath(cluster);
    this.#write(path, withSettings(this.#survey.files[path], receipt), 0o600);
    if (this.#receipt !== undefined) return;
    const text = withSettings(undefined, { ...receipt, settings: {} });
    this.#files.unshift({ path, before: null, text, mode: 0o600 });
  }

  /**
   * Finds the records that know the members' storage under another name. `migrate` names a cluster
   * after its program, and only one cluster of a fleet can have that name.
   */
  #former(): ReplicaName[] {
    const { host, members, isDiscovered } = this.#wanted;
    const { records, config } = this.#survey;
    const placeOf = (uri: string): string => uri.replaceAll(/^\w+:|\?.*/g, '');
    return records.flatMap(({ replica, uris: { log }, phase }) => {
      const name = replicaText(replica);
      const same = members.find(({ source }) => placeOf(source.log) === placeOf(log));
      if (same === undefined || name === `${this.#terms.cluster}/${same.member}`) return [];
      if (!isDiscovered || phase !== null || config?.replicas[name] !== undefined)
        throw refused(
          host,
          `its storage ${log} belongs to the replica ${name}; enroll it under that name`,
        );
      this.#notes.push(`its records as ${replica.cluster} move to "former" in the state directory`);
      return replica;
    });
  }
}
