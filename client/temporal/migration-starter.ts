/** Starts a migration's workflow: for a request, from a machine's record, or for a resume. */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';

import { liftOf } from '../../core/decisions/decision.ts';
import { merged } from '../../core/decisions/ledger.ts';
import { assert, fail } from '../../core/errors.ts';
import { controlTaskQueue, replicaText, replicaWorkflowId } from '../../core/ids.ts';
import { migrationDifference } from '../../core/migration/input-difference.ts';
import { strictTerms, warningTerms } from '../../core/migration/overrides.ts';
import {
  withSafeguards,
  type Safeguards,
  type WithSafeguards,
} from '../../core/migration/safeguards.ts';
import type { Signed } from '../../core/signed-orders.ts';
import type { MigrationGates } from '../../schemas/gates.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { MigrateReplicaResult, Resuming } from '../../workflows/messages.ts';
import type { migrateReplica } from '../../workflows/replica/workflow.ts';
import { FreezeReader } from '../freezes/freeze-reader.ts';
import type { MigrationRequest } from '../migration-request.ts';
import type { StartedMigration } from '../migrations.ts';
import { requireNotAbandoned } from '../resume/abandoned-run.ts';
import { inputIn, type InterruptedRun } from '../resume/find-interrupted.ts';
import { migrationSubject } from '../run-names.ts';
import { requireGates } from './check-gates.ts';
import { lastSeenBy } from './last-seen.ts';
import { MachineClient } from './machine-client.ts';
import { isLeftByRollout, ownInput, recordedInput } from './orphaned-migrations.ts';
import { isStoreless } from './recent-pollers.ts';
import { runResult } from './run-result.ts';
import { SearchAttributes } from './search-attributes.ts';
import type { TemporalSources } from './temporal-sources.ts';
import { runState, type ClientOptions, type WorkflowCalls } from './workflow-calls.ts';

export interface StartOptions {
  /** The reason for an immediate rollback, which the run decides before it does anything else. */
  readonly rollback?: string;
  /**
   * The input is from a machine's record, and the run continues that migration. The run needs no
   * start order and gets none, because the machine could have written any input.
   */
  readonly isFromRecord?: boolean;
  /** The id of the abandon that the start undoes. */
  readonly lift?: readonly string[] | undefined;
}

/** How a resume starts a workflow. It passes earlier orders on, and signs no start. */
type Continuing = Resuming & { readonly earlier?: Signed };

export class MigrationStarter {
  readonly #client: Client;
  readonly #calls: WorkflowCalls;
  readonly #sources: TemporalSources;
  readonly #options: ClientOptions;
  readonly #searchAttributes: SearchAttributes;

  constructor(
    client: Client,
    calls: WorkflowCalls,
    sources: TemporalSources,
    options: ClientOptions = { client },
  ) {
    this.#options = options;
    this.#client = client;
    this.#calls = calls;
    this.#sources = sources;
    this.#searchAttributes = new SearchAttributes(client);
  }

  async start(
    request: MigrationRequest,
    options: StartOptions,
    { resume, earlier, decisions: lifts }: Continuing = {},
  ): Promise<StartedMigration> {
    const { input, chosen, gates } = await this.parse(request);
    const workflowId = replicaWorkflowId(input.replica);
    const digest = inputDigest(input);
    const { migrationId, replica } = input;
    const searchAttributes = await this.#searchAttributes.ours();
    const typedSearchAttributes = await this.#searchAttributes.of(input);
    const rollback =
      options.rollback === undefined
        ? null
        : { by: this.#calls.identity, reason: options.rollback };
    const fresh = await this.#calls.startOnce(workflowId, {
      isSame: (run) => this.#isSame(run, input, options),
      start: async () => {
        await this.requireOneAgent('start', input);
        await requireGates(this.#client, gates);
        const notifies = !(await isStoreless(this.#client));
        const described = await this.#calls.describe(workflowId);
        const last = described?.memo?.['migrationId'] === migrationId ? described : null;
        // A new run must not hide that the machine has lost what its predecessor saw (CUT-20).
        const seen = last && (await lastSeenBy(this.#client.workflow.getHandle(workflowId)));
        const isNamed = notifies && request.migrationId !== undefined;
        const recalled = isNamed
          ? await this.#sources.recall({ subject: workflowId, id: migrationId })
          : null;
        const { lift = [] } = options;
        if (request.migrationId !== undefined && resume === undefined) {
          const isStored = recalled?.past != null;
          await requireNotAbandoned(this.#sources, { workflowId, id: migrationId, isStored, lift });
        }
        const own = liftOf(workflowId, lift, { by: this.#calls.identity });
        const decisions = merged(recalled?.decisions, lifts, own);
        const isContinued =
          options.isFromRecord === true || resume !== undefined || recalled?.past?.endedMs === null;
        if (!isContinued && rollback === null)
          await new FreezeReader(this.#options).requireUnfrozen(replica);
        // A workflow that has failed was refused, so its migration has not begun.
        const hasBegun = isContinued || (last !== null && last.status.name !== 'FAILED');
        const begun = (last?.memo as WithSafeguards | undefined) ?? recalled?.kept?.site ?? {};
        const terms = options.isFromRecord === true ? warningTerms : strictTerms;
        const site = withSafeguards(terms, hasBegun ? begun : strictTerms, chosen);
        const { safeguards } = site;
        const back = { kind: 'rollback', subject: workflowId, id: migrationId } as const;
        const signed = await this.#calls.signed(async (signer) => ({
          ...(options.isFromRecord !== true &&
            earlier === undefined &&
            (await signer.migration(digest, (gates?.soak?.length ?? 0) > 0))),
          ...(rollback && (await signer.decision(back))),
        }));
        await this.#client.workflow.start<typeof migrateReplica>('migrateReplica', {
          workflowId,
          taskQueue: controlTaskQueue,
          args: [
            {
              input,
              inputDigest: digest,
              searchAttributes,
              notifies,
              ...(gates && { gates }),
              ...seen,
              site,
              ...(options.isFromRecord === true && { resumedBy: this.#calls.identity }),
              ...(rollback && { rollback }),
              ...(decisions.length > 0 && { decisions }),
              ...(resume && { resume, resumedBy: resume.by }),
              ...(earlier?.signed === undefined ? signed : earlier),
            },
          ],
          memo: { migrationId, inputDigest: digest, ...(safeguards && { safeguards }) },
          typedSearchAttributes,
          workflowIdConflictPolicy: 'FAIL',
          workflowIdReusePolicy: 'ALLOW_DUPLICATE',
        });
      },
    });
    return { replica, migrationId, workflowId, fresh };
  }

  async continue(
    { workflowId, placed }: InterruptedRun,
    resume: Resuming,
  ): Promise<StartedMigration> {
    assert(placed !== undefined, 'an interrupted migration has a machine');
    const { replica, host, record } = placed;
    if (record === null || record?.migrationId === null) {
      // The migration had not taken its replica, so only its workflow has the input and the order.
      const argument = await this.#sources.argumentOf(workflowId);
      const { state, ...first } = argument as Signed & { readonly state?: Signed };
      const [input, { signed }] = [inputIn(argument), state ?? first];
      assert(input !== undefined, 'its machine was read from this input');
      const { gates } = argument as Pick<MigrationRequest, 'gates'>;
      return this.start(
        { ...input, ...(gates && { gates }) },
        {},
        { ...resume, earlier: signed ? { signed } : {} },
      );
    }
    const known =
      record && !isLeftByRollout(record) ? ownInput(host, { ...record, replica }) : null;
    const input = known ?? (await recordedInput(this.#client, host, replica));
    return this.start(input, { isFromRecord: true }, resume);
  }

  /**
   * Builds the migration's input from a request. It loads the schemas and storage families on
   * demand, because only a start or a plan needs them.
   */
  async parse(request: MigrationRequest): Promise<{
    input: MigrationInput;
    chosen: Partial<Safeguards>;
    gates: MigrationGates | undefined;
  }> {
    const { chosenGates, chosenSafeguards, migrationInput } =
      await import('../migration-request.ts');
    const input = migrationInput(request, this.#calls.identity);
    return { input, chosen: chosenSafeguards(request), gates: chosenGates(request) };
  }

  requireOneAgent(verb: string, { replica, host }: MigrationInput): Promise<void> {
    const action = `${verb} the migration of ${replicaText(replica)}`;
    return new MachineClient(this.#client).requireOneAgent([host], action);
  }

  /**
   * Whether a run, open or completed, is this same migration.
   * @throws `migration.conflict`, `migration.illegal-action`
   */
  async #isSame(
    run: WorkflowExecutionDescription,
    input: MigrationInput,
    { isFromRecord }: StartOptions,
  ): Promise<boolean> {
    const open = runState(run.status.name) === 'running';
    const sameId = run.memo?.['migrationId'] === input.migrationId;
    const migration = input.migrationId;
    if (sameId && run.memo?.['inputDigest'] !== inputDigest(input)) {
      // The record takes precedence over a closed workflow, which its machine may have refused.
      if (!open && isFromRecord === true) return false;
      const first = await this.#firstInput(input, open);
      const difference = first && migrationDifference(first, input);
      if (difference === null) return false;
      const actual = `it was started with different options${difference ? `: ${difference}` : ''}`;
      throw fail('migration.conflict', { migration, actual });
    }
    if (open && !sameId) {
      throw fail('migration.illegal-action', {
        action: `start ${migration} as`,
        replica: replicaText(input.replica),
        required: 'no other migration may be running',
        actual: `${String(run.memo?.['migrationId'])} does`,
      });
    }
    if (!sameId || open) return sameId;
    // A run that failed or was terminated may be started again, and an abandoned run may be
    // resumed. The new run adopts the machine's record.
    if (run.status.name !== 'COMPLETED') return false;
    const { outcome } = await runResult<MigrateReplicaResult>(
      this.#client,
      migrationSubject(input),
    );
    return outcome === 'finalized' || outcome === 'rolled-back';
  }

  /** The input that the migration's id stands for: its record's, or else its last workflow's. */
  async #firstInput(
    { replica, host, migrationId }: MigrationInput,
    isOpen: boolean,
  ): Promise<MigrationInput | undefined> {
    const sources = this.#sources;
    const [placed] = isOpen ? [] : await sources.records([{ replica, host }], true);
    const recorded = placed?.record?.input;
    if (recorded?.migrationId === migrationId) return recorded;
    return inputIn(await sources.argumentOf(replicaWorkflowId(replica)));
  }
}
