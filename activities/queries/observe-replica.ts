/** Queries for monitoring a replica: its journal and its write latency. */
import { fail, hasCode } from '../../core/errors.ts';
import { contractVersion, type ReplicaName } from '../../core/ids.ts';
import { replicaNameSchema } from '../../schemas/migration.ts';
import {
  journalSummary,
  type JournalSummary,
} from '../../storage/binding/record/journal-summary.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import { replicaDirectory } from '../../storage/binding/record/replica-directory.ts';
import type { AgentContext } from '../agent-context.ts';
import type {
  JournalPage,
  LatencyRequest,
  ListJournalRequest,
  ReplicaLatency,
} from '../contract.ts';
import { hostStatus } from '../steps/live/storage-host-calls.ts';

/** With {@link mostCharacters} each, a page stays below 10 kB. */
const mostLines = 30;

/** The limit for the text of one line, because a hook's failure message may be long. */
const mostCharacters = 200;

/**
 * Lists one page of the journal, the newest first.

 * @throws `agent.contract-version`, `data.corrupt`
 */
export async function listJournal(
  { config, files }: AgentContext,
  request: ListJournalRequest,
): Promise<JournalPage> {
  const { journal } = replicaDirectory(config.stateDir, replicaOf(request));
  const lines = await readJournal(files, journal);
  const end = request.before === null ? lines.length : Math.min(request.before - 1, lines.length);
  const from = Math.max(0, end - mostLines);
  const page = lines.slice(from, end).map((line) => shortened(journalSummary(line)));
  return { lines: page.toReversed(), next: from === 0 ? null : from + 1 };
}

/**
 * Returns the storage host's measurements of a replica; null if no storage host serves it.
 * @throws `agent.contract-version`, `host.unreachable`
 */
export async function readLatency(
  context: AgentContext,
  request: LatencyRequest,
): Promise<ReplicaLatency | null> {
  const replica = replicaOf(request);
  try {
    const status = await hostStatus(context, replica);
    if (status.refusal !== '') return null;
    const { appendP50Ms, appendP99Ms, mirrorLagP99Ms, entriesPerSecond } = status;
    return { appendP50Ms, appendP99Ms, mirrorLagP99Ms, entriesPerSecond };
  } catch (error) {
    // A machine may have none.
    if (hasCode(error, 'host.unreachable') || hasCode(error, 'session.unknown-replica'))
      return null;
    throw error;
  }
}

/** Validates the name, because it becomes part of a path. */
function replicaOf(request: {
  readonly contractVersion: number;
  readonly replica: ReplicaName;
}): ReplicaName {
  if (request.contractVersion === contractVersion) return replicaNameSchema.parse(request.replica);
  const actual = request.contractVersion;
  throw fail('agent.contract-version', { supported: contractVersion, actual });
}

function shortened(line: JournalSummary): JournalSummary {
  const { what } = line;
  return what.length <= mostCharacters
    ? line
    : { ...line, what: `${what.slice(0, mostCharacters)} …` };
}
