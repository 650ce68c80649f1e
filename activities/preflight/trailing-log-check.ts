/**
 * Warns if the leader may truncate its log past a member while that is down. The leader then sends
 * a snapshot, which replaces a compacted `vault.db`.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import {
  hasVaultApi,
  isAtLeast,
  type ProgramName,
  type Version,
} from '../../core/raft/programs.ts';
import { durationText } from '../../core/text/amount-text.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { AgentContext } from '../agent-context.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { findServer } from '../server/find-server.ts';
import { configOf, type ConfigFile } from '../server/server-config.ts';
import { blocksOf } from '../server/server-settings.ts';
import type { Check, Warning } from './findings.ts';
import { readRunning } from './running-checks.ts';

/** The least of the programs' documented defaults. */
const defaultTrailingLogs = 10_000;

/** The writes are counted for at least this share of the downtime, or for `ampleMs`. */
const [countedShare, ampleMs] = [1 / 20, 3000];

export interface LogEnd {
  readonly index: bigint;
  readonly atMs: number;
}

/** Null unless a known program has the replica, and its log can be read. */
export async function logEnd(
  { config, files, families, sites }: AgentContext,
  { replica, source }: MigrationInput,
): Promise<LogEnd | null> {
  if (sites === undefined || serverAccessOf(config, replica) === null) return null;
  const read = async () => families.familyOf(source).logRange?.(source, { files });
  const range = await readRunning(read).catch(() => null);
  if (range == null || range instanceof Error) return null;
  return { index: range.lastIndex, atMs: performance.now() };
}

/** Adds a finding only to warn. @param given.since the end of the log when the preflight began */
export async function checkTrailingLog(
  context: AgentContext,
  given: { readonly input: MigrationInput; readonly since: LogEnd; readonly downtimeMs: number },
  check: Check,
): Promise<void> {
  const { input, since, downtimeMs } = given;
  const node = { replica: input.replica, uris: input.source };
  const { program, running } = await findServer(context, node);
  if (program === null || running === null) return;
  const enoughMs = Math.min(ampleMs, countedShare * downtimeMs);
  await sleep(Math.max(0, since.atMs + enoughMs - performance.now()));
  const now = await logEnd(context, input);
  if (now === null) return;
  const perSecond = (1000 * Number(now.index - since.index)) / (now.atMs - since.atMs);
  const { files } = await configOf(program, running);
  const access = serverAccessOf(context.config, input.replica);
  const release =
    access && (await serverPrograms[access.kind].release(new ServerApi(access)).catch(() => null));
  const warning = trailingLogWarning(
    { program, files, version: release?.version },
    { perSecond, downtimeMs },
  );
  if (warning !== null)
    await check('trailing log', 'longer than the writes during the downtime', async () => warning);
}

/** @param server.files its own configuration, which stands for that of the leader */
export function trailingLogWarning(
  {
    program,
    files,
    version,
  }: {
    readonly program: ProgramName;
    readonly files: readonly ConfigFile[];
    readonly version?: Version | undefined;
  },
  { perSecond, downtimeMs }: { readonly perSecond: number; readonly downtimeMs: number },
): Warning | null {
  const name = hasVaultApi(program) ? 'trailing_logs' : 'raft_trailing_logs';
  const settings = files.flatMap(({ text }) => blocksOf(text ?? '').flat());
  const [, value] = settings.findLast(([path]) => path.split('/').at(-1) === name) ?? [];
  const trailing = Number(value) || defaultTrailingLogs;
  const writes = Math.ceil((perSecond * downtimeMs) / 1000);
  if (writes <= trailing) return null;
  const effect = hasVaultApi(program) ? ', which replaces the compacted vault.db' : '';
  // The estimate may be half of the real downtime.
  const advised = Math.ceil((2 * writes) / 1000) * 1000;
  const reloads = !hasVaultApi(program) && version !== undefined && isAtLeast(version, [1, 10]);
  const apply = reloads ? 'reload them (SIGHUP)' : 'restart them one at a time';
  return {
    warning: `at ${Math.ceil(perSecond)} writes a second, the leader adds about ${writes} entries in a downtime of ${durationText(downtimeMs)}, but retains only ${trailing}, so it may have to send a snapshot${effect}`,
    remedy: `raise "${name}" to ${advised} on every server and ${apply}, or compact while there are fewer writes`,
  };
}
