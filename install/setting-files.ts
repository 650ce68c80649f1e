/** Finds the file that selects a server's log store, and changes it for the `repoint` hook. */
import { constants, existsSync, lstatSync, statSync } from 'node:fs';
import { access, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { configAt, type ConfigFile } from '../activities/server/server-config.ts';
import { filesWith, settingText, storeOf } from '../activities/server/store-setting.ts';
import { programs, type LogStore, type ProgramName } from '../core/raft/programs.ts';
import { removeFile, replaceFile, wholeFileAt } from '../storage/files/replace-file.ts';
import { run } from './change-files.ts';
import { settingIn, type EditableSetting } from './setting-edit.ts';

export interface SettingRequest {
  readonly program: ProgramName;
  /** The file or directory to change. */
  readonly config: string;
  /** The server's other files and directories. */
  readonly others: readonly string[];
  readonly format: string | undefined;
  readonly isRollback: boolean;
  /** Keeps the operator's own value for the rollback of this migration. */
  readonly memory: { readonly path: string; readonly migration: string } | null;
}

interface Target {
  readonly path: string;
  /** The file that we may add to a directory. */
  readonly ours: string;
  /** Null if the target is that file. */
  readonly setting: EditableSetting | null;
}

const correction = 'correct config= in the hook';

/** Changes nothing. @throws Error that says why the setting could not be written */
export async function checkSetting(request: SettingRequest): Promise<Target> {
  const { program, config, others, format, isRollback } = request;
  const { block, isOptional, isMerged, rival } = programs[program].setting;
  if (!existsSync(config)) throw new Error(`${config} does not exist: ${correction}`);
  const ours = `${config}/zz-quorumshift.${isMerged && (await hasOnlyJson(request)) ? 'json' : 'hcl'}`;
  const theirs = async (...paths: string[]): Promise<ConfigFile[]> => {
    const files = (await configAt(paths, format)).files.filter(
      ({ path }) => !path.startsWith(ours),
    );
    const closed = files.find(
      ({ path, text }) => text === null && existsSync(path) && statSync(path).isFile(),
    );
    if (closed !== undefined) throw new Error(`${closed.path} is not readable for the hook’s user`);
    return files;
  };
  const [excluding] =
    rival && !isRollback ? filesWith(program, await theirs(config, ...others), rival.block) : [];
  if (rival && excluding)
    throw new Error(
      `${excluding.path} has ${rival.block.at(-1)}, which the server refuses beside ${block.at(-1)}: ${rival.remedy}`,
    );

  const last = statSync(config).isFile()
    ? config
    : filesWith(program, await theirs(config)).at(-1)?.path;
  // If the server merges the blocks, our file overrides one key of those before it.
  const isOurs = last === undefined ? isOptional : isMerged && last !== config && last < ours;
  const path = isOurs || last === undefined ? ours : last;
  const setting = isOurs ? null : settingIn(program, (await read(path)) ?? '');
  if (setting === 'invalid')
    throw new Error(`${path} is not valid HCL or JSON, or has ${block.join(' ')} twice`);
  if (setting === 'absent') {
    const isHa = (await theirs(config, ...others)).some(({ text }) =>
      /^[^#\n]*ha_(storage|backend)/m.test(text ?? ''),
    );
    const more = isHa ? ', and the log store of ha_storage is not migrated' : `: ${correction}`;
    throw new Error(`${config} has no block '${block.join(' ')}'${more}`);
  }
  if (!(isOurs && isRollback && isLink(ours))) await requireReplaceable(path);
  return { path, ours, setting };
}

/** Durable, and safe to repeat. @throws Error as {@link checkSetting} does */
export async function writeSetting(request: SettingRequest, store: LogStore): Promise<void> {
  // A setting that has gone with its file needs no undoing.
  if (request.isRollback && store === 'boltdb' && !existsSync(request.config)) return;
  const { path, ours, setting } = await checkSetting(request);
  if (setting === null) return writeOurs(request, ours, store);
  await write(path, setting.textWith(store, await ownValue(request, setting, store)));
  if (existsSync(ours)) await removeFile(ours);
}

/** The operator's own value for the store, if there is or was one (SITE-7). */
async function ownValue(
  { memory, isRollback }: SettingRequest,
  { value }: EditableSetting,
  store: LogStore,
): Promise<string | undefined> {
  if (value && storeOf(value) === store) return value;
  if (memory === null || !(await isWritable(dirname(memory.path)))) return undefined;
  const path = join(await realpath(dirname(memory.path)), basename(memory.path));
  if (!isRollback && value) await write(path, `${memory.migration} ${value}\n`);
  const [by, kept] = (await read(path).catch(() => null))?.trim().split(' ') ?? [];
  return isRollback && by === memory.migration && kept && storeOf(kept) === store
    ? kept
    : undefined;
}

/** A rollback removes the file, unless an earlier migration had written it. */
async function writeOurs(
  { program, isRollback }: SettingRequest,
  ours: string,
  store: LogStore,
): Promise<void> {
  const { block, key, values } = programs[program].setting;
  // JSON has no comments, so its note is white space.
  const [text, note] = ours.endsWith('.json')
    ? [
        [...block, key].reduceRight((inner, name) => `{"${name}": ${inner}}`, `"${values[store]}"`),
        '  ',
      ]
    : [settingText(program, store), '# replaces the setting of an earlier migration'];
  if (isRollback && isLink(ours)) {
    await removeFile(ours);
    return store === 'wal' ? write(ours, `${text}\n`) : undefined;
  }
  const present = await read(ours);
  if (present?.includes(text)) return;
  if (isRollback && !present?.includes(note)) return removeFile(ours);
  await write(ours, isRollback || present === undefined ? `${text}\n` : `${text} ${note}\n`);
}

/** With `-config-format=json`, of which `init` cannot know, Consul reads every file as JSON. */
async function hasOnlyJson({ config, format }: SettingRequest): Promise<boolean> {
  if (format === 'json' || existsSync(`${config}/zz-quorumshift.json`)) return true;
  const files = (await configAt([config], 'any')).files.filter(
    ({ path }) => !path.startsWith(`${config}/.`),
  );
  return files.length > 0 && files.every(({ text }) => /^\s*\{/.test(text ?? ''));
}

async function requireReplaceable(path: string): Promise<void> {
  const found = await wholeFileAt(path);
  const file = await realpath(path).catch(() => path);
  if (!(await isWritable(dirname(file))))
    throw new Error(`the directory of ${file} is not writable for the hook’s user`);
  if (found === null) return;
  if (await succeeds(run('mountpoint', '-q', file)))
    throw new Error(`${file} is a mount point: mount its directory instead`);
  const uid = process.geteuid?.();
  if (uid === 0 && !(await isWritable(file))) throw new Error(`${file} is immutable`);
  if (uid !== 0 && uid !== found.uid)
    throw new Error(`${file} does not belong to the hook’s user, who could not keep its owner`);
}

/** Latin-1 keeps every byte, whatever the file's encoding. */
async function read(path: string): Promise<string | undefined> {
  return (await wholeFileAt(path))?.bytes.toString('latin1');
}

async function write(path: string, text: string): Promise<void> {
  const [found, bytes] = [await wholeFileAt(path), Buffer.from(text, 'latin1')];
  if (!found?.bytes.equals(bytes))
    await replaceFile(path, { mode: 0o644, ...found, bytes }, { follows: true });
}

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(() => true).catch(() => false);

const isWritable = (path: string): Promise<boolean> => succeeds(access(path, constants.W_OK));

const isLink = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true;
