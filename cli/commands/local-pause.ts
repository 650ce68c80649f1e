/** `pause --local` and `resume --local`: they need neither Temporal nor a token (OPS-19). */
import { fail, messageOf } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import { localPauseText } from '../../core/migration/machine-notes.ts';
import type { Phase } from '../../core/phases.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import {
  pauseLocally,
  readLocalPause,
  resumeLocally,
} from '../../storage/binding/migration/local-pause.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { agentObeysLocalPause } from '../../worker/agent/crash-counter.ts';
import { identity } from '../connection/identity.ts';
import { configuredPlaces, storeOf } from '../connection/machine-record.ts';
import { oneLine, print, type OutputFormat } from '../text/output.ts';

interface LocalOptions {
  readonly stateDir: string;
  readonly config?: string;
  readonly reason?: string;
  readonly output: OutputFormat;
}

export async function pauseHere(text: string, options: LocalOptions): Promise<void> {
  const { store, stateDir } = await storeHere(text, { ...options, action: 'pause' });
  if (!(await agentObeysLocalPause(stateDir))) {
    const actual =
      'the agent that last started here would not obey it, because it is older than 0.14.0 or belongs to "migrate"';
    throw fail('local-pause.refused', { replica: text, actual });
  }
  const journal = new JournalOutcome();
  const author = { by: identity(), reason: options.reason ?? '' };
  const record = await pauseLocally(store, author, journal.fail);
  const localPause = await readLocalPause(store, record);
  const begunStep = begunStepOf(record);
  print(options.output, { t: 'paused-locally', localPause, begunStep, ...journal.fields }, () =>
    [
      `paused ${text} on this machine: no step and no rescue begins, also after a reboot`,
      ...(begunStep === null
        ? []
        : [
            `note     the step "${begunStep}" has begun, and runs to its end if it is still running`,
          ]),
      'note     this binds only Quorumshift, so systemd or a person can still start the node',
      ...journal.lines('pause'),
      `next     ${localPause?.command ?? ''}`,
    ].join('\n'),
  );
}

export async function resumeHere(text: string, options: LocalOptions): Promise<void> {
  const { store, record } = await storeHere(text, { ...options, action: 'resume' });
  const journal = new JournalOutcome();
  const lifted = await resumeLocally(store, identity(), journal.fail);
  const why = record.migration === null ? 'has no open migration' : 'is not paused';
  print(options.output, { t: 'resumed-locally', lifted, ...journal.fields }, () =>
    lifted === null
      ? `changed nothing, because ${text} ${why} on this machine`
      : [
          `lifted: ${oneLine(localPauseText(lifted, text))}`,
          'If its migration has a workflow, that continues within a minute, unless something else holds it.',
          `Otherwise the agent may now rescue a stopped node, and "quorumshift status ${text}" says how to continue.`,
          ...journal.lines('resume'),
        ].join('\n'),
  );
}

/** Why the journal has no line for a change that is in effect. */
class JournalOutcome {
  readonly fields: { journalProblem?: string } = {};

  readonly fail = (error: unknown): void => {
    this.fields.journalProblem = messageOf(error);
  };

  lines(change: string): string[] {
    const { journalProblem } = this.fields;
    if (journalProblem === undefined) return [];
    return [
      `warning  the ${change} is in effect, but could not be written to the journal: ${oneLine(journalProblem)}`,
    ];
  }
}

/** @throws `record.missing`, because the lock would create the directory of a mistyped name */
async function storeHere(
  text: string,
  options: LocalOptions & { readonly action: string },
): Promise<{ store: RecordStore; stateDir: string; record: BindingRecord }> {
  const { stateDir, action } = { ...options, ...(await configuredPlaces(options.config)) };
  const store = storeOf(parseReplica(text), stateDir);
  const record = await store.read();
  if (record !== null) return { store, stateDir, record };
  throw fail('record.missing', { action, replica: text, path: store.directory.record });
}

/** The step that has no result yet. It may also have failed. */
function begunStepOf({ token, migration }: BindingRecord): Phase | null {
  if (migration === null || token.attempt === 0) return null;
  return migration.results.some(({ step }) => step === token.step) ? null : migration.phase;
}
