/** Whether the store's setting will reach the server, and is still there (SITE-4, SITE-7). */
import { realpath } from 'node:fs/promises';
import { dirname } from 'node:path';

import {
  isAtLeast,
  programs,
  type LogStore,
  type ProgramName,
  type Version,
} from '../../core/raft/programs.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { commandsText, statOf, type Server } from './find-server.ts';
import {
  allPaths,
  changedSince,
  configAt,
  configOf,
  unreadText,
  type ServerConfig,
} from './server-config.ts';
import { flagsOf } from './server-settings.ts';
import { filesWith, selectedStore, settingText } from './store-setting.ts';
import { readUnits, type Unit } from './systemd.ts';
import { passes } from './unit-checks.ts';

export type KnownServer = Omit<Server, 'stopHook'> & { readonly program: ProgramName };

/** The kernel dates files by a clock that is up to one tick behind. */
const coarseMs = 10;

/** A wrapper may fetch secrets before it writes the file and becomes the server. */
const wrapperMs = 10_000;

const real = (path: string) => realpath(path).catch(() => path);

/** Null if the configuration on disk selects `store`, or cannot be read. */
export async function settingProblem(
  ...given: Parameters<typeof examineSetting>
): Promise<string | null> {
  return (await examineSetting(...given)) ?? null;
}

/** The same, but undefined if it cannot be read. */
export async function examineSetting(
  server: KnownServer,
  store: LogStore,
  askVersion?: () => Promise<Version>,
): Promise<string | null | undefined> {
  const { program, running, edited } = server;
  let config = running && (await configOf(program, running));
  if (edited !== null && (config === null || (await isTemplate(server, config)))) {
    config = await configAt([edited.path]);
  }
  if (config === null || config.paths.length === 0) return undefined;
  for (const { path, text } of config.files) {
    const isDeleted =
      running !== null &&
      (await passes(path)) === false &&
      (await whyRendered(server, path)) === null;
    if (text === null && !isDeleted) return undefined;
  }
  // Consul's default depends on its version, but it has opened its store with these very files.
  const changed = running && (await changedSince(allPaths(config), running.startedMs));
  if (program === 'consul' && changed?.length === 0) return null;
  const inline = flagsOf(running?.argv ?? []).filter(([name]) => name === '-hcl');
  const files = [...config.files, ...inline.map(([path, text]) => ({ path, text }))];
  if (selectedStore(program, files) === store) return null;
  const { walDefaultSince } = programs[program];
  if (walDefaultSince !== undefined && selectedStore(program, files, 'wal') === store) {
    const version = await askVersion?.().catch(() => null);
    if (version && isAtLeast(version, walDefaultSince)) return null;
  }
  const where = filesWith(program, files).at(-1)?.path ?? config.paths.join(', ');
  return `${where} no longer selects ${store}, so the server may fail at its next start: it needs ${settingText(program, store)}`;
}

/** @throws Obstacle if the server would start without the setting that the hook writes */
export async function requireLasting(
  server: KnownServer,
  config: ServerConfig,
): Promise<string | Warning> {
  const { program, edited } = server;
  const written = edited === null ? config : await configAt([edited.path], config.format);
  const path = await settingPath(program, written);
  const why = await whyRendered(server, path);
  const unseen =
    server.unit === null
      ? uncheckable(`whether ${path} is rendered at each start: the server has no systemd unit`)
      : null;
  if (edited === null) {
    if (why === null) return unseen ?? 'it is not rendered';
    return unchecked(
      `whether the setting lasts: ${path} ${why}`,
      'make the "repoint" hook change its template',
    );
  }
  const option = 'with --server-config (in the hooks of "init", config=)';
  if (why !== null) {
    throw new Obstacle(
      `${path} ${why}, so the setting of the log store would be lost`,
      `name the file that it is rendered from ${option}`,
    );
  }
  if (await isTemplate(server, config)) {
    return unchecked(
      `whether ${config.paths.join(', ')} is rendered from ${path}`,
      'make sure of it yourself',
    );
  }
  if (await isRead(path, config)) return unseen ?? `it is kept in ${path}`;
  throw new Obstacle(
    `the setting would go into ${path}, but the server reads ${config.paths.join(', ')}`,
    `name that ${option}`,
  );
}

/** The hooks of `init` know only one path of the server, and none of its flags. @throws Obstacle */
export async function requireAccepted(
  { program, edited, running }: KnownServer,
  config: ServerConfig,
): Promise<string | Warning> {
  const claim = 'whether the server accepts the setting';
  if (edited === null) return uncheckable(`${claim}: your own hook writes it`);
  const isInline = flagsOf(running?.argv ?? []).some(
    ([name, text]) =>
      name === '-hcl' &&
      filesWith(program, [{ path: name, text }]).length > 0 &&
      text.includes(programs[program].setting.key),
  );
  if (isInline)
    throw new Obstacle(
      'the server’s -hcl flag selects its log store, and overrides every file',
      'move that setting into a file',
    );
  const { rival, block } = programs[program].setting;
  const [other] = rival === undefined ? [] : filesWith(program, config.files, rival.block);
  if (rival !== undefined && other !== undefined) {
    const found = `${other.path} has ${rival.block.at(-1)}, which the server refuses beside ${block.at(-1)}`;
    throw new Obstacle(found, rival.remedy);
  }
  if (
    config.format === 'json' &&
    !edited.writesJson &&
    (await statOf(edited.path))?.isDirectory()
  ) {
    throw new Obstacle(
      'the server has -config-format=json, but its hook writes HCL',
      'write the hooks again with "init"',
    );
  }
  const unread = unreadText(config);
  return unread === null ? 'nothing excludes it' : uncheckable(`${claim}: ${unread}`);
}

/** Which of the server's paths a hook should put the setting into. */
export async function pathToEdit(
  program: ProgramName,
  { paths, files }: ServerConfig,
): Promise<string | undefined> {
  const having = (block: readonly string[]) => {
    const file = filesWith(program, files, block).at(-1)?.path;
    return file && paths.findLast((path) => [file, dirname(file)].includes(path));
  };
  const { block } = programs[program].setting;
  const found = await Promise.all(paths.map(statOf));
  const directory = paths.findLast((_, i) => found[i]?.isDirectory());
  return having(block) ?? directory ?? having(block.slice(0, -1)) ?? paths.at(-1);
}

/** The file that a hook changes, or the directory to which it adds one. */
async function settingPath(program: ProgramName, { paths, files }: ServerConfig): Promise<string> {
  const last = paths.at(-1) ?? '';
  const isAdded =
    programs[program].setting.isMerged && (await statOf(last))?.isDirectory() === true;
  return isAdded ? last : (filesWith(program, files).at(-1)?.path ?? last);
}

async function isRead(path: string, config: ServerConfig): Promise<boolean> {
  return (await Promise.all(allPaths(config).map(real))).includes(await real(path));
}

/** Whether the hook changes something that the server does not read, while it reads a rendering. */
async function isTemplate(server: KnownServer, config: ServerConfig): Promise<boolean> {
  if (server.edited === null || (await isRead(server.edited.path, config))) return false;
  for (const path of allPaths(config)) if ((await whyRendered(server, path)) !== null) return true;
  return false;
}

/** Null unless a restart or a reboot makes the path anew. */
async function whyRendered({ unit, running }: KnownServer, path: string): Promise<string | null> {
  if (unit === null) return null;
  const isPrivate = unit.value('PrivateTmp') === 'yes' && /^(\/var)?\/tmp\//.test(path);
  if (isPrivate || /^\/(run|dev)\//.test(await real(path))) {
    return 'is in a runtime directory, and is rendered at each start or boot';
  }
  const found = await statOf(path);
  // A directory's own time changes with any file in it.
  const times =
    found === null ? [] : [found.birthtimeMs, ...(found.isFile() ? [found.mtimeMs] : [])];
  const isRenderer = async (one: Unit, untilMs: number) =>
    times.some((ms) => ms >= one.timeMs('InactiveExit') - coarseMs && ms <= untilMs) ||
    writesTo(await commandsText(one, 'ExecStartPre', 'ExecStart'), path);
  const isWrapped = unit.commands('ExecStart')[0]?.line.split(' ')[0] !== running?.argv[0];
  const untilMs = unit.timeMs('ExecMainStart') + (isWrapped ? wrapperMs : 0);
  const prepares = isWrapped || unit.commands('ExecStartPre').length > 0;
  if (prepares && (await isRenderer(unit, untilMs)))
    return `is rendered at each start of ${unit.name}`;
  for (const before of await readUnits(unit.words('Requires', 'Wants', 'BindsTo'))) {
    if (before.value('Type') !== 'oneshot') continue;
    if (await isRenderer(before, before.timeMs('ExecMainExit')))
      return `is rendered by ${before.name}`;
  }
  return null;
}

/** A renderer may leave a file alone that has the right text, so its time does not always tell. */
export function writesTo(commands: string, path: string): boolean {
  const writing = /(?:>\s*|\btee |\s--?o(?:ut|utput)?[ =]|-template[ =]\S+?:)["']?([^\s"';:&|]+)/g;
  const copying = /\b(?:cp|mv|install) [^\n;&|]*\s["']?([^\s"';&|]+)["']? *(?:[\n;&|]|$)/g;
  return [...commands.matchAll(writing), ...commands.matchAll(copying)].some(
    ([, to]) => to === path,
  );
}
