/** Migrations of single replicas. */
import { migrationSubject } from '../../client/run-names.ts';
import { withSenders } from '../../client/steering-calls.ts';
import { migrationRequests } from '../../client/steering-requests.ts';
import type { MigrationRequest } from '../../client/migration-request.ts';
import type { MigrationReport } from '../../client/migrations.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import { replicaView, type ReplicaView } from '../../core/view/replica-view.ts';
import {
  migrationFilterSchema,
  migrationPageSchema,
  migrationProofSchema,
  migrationSchema,
  planOperationSchema,
  replicaParamsSchema,
  resumeFromRecordSchema,
  resumeOperationSchema,
  startMigrationSchema,
  startOperationSchema,
  type StartMigration,
} from '../../schemas/http/migration.ts';
import { dryRunSchema } from '../../schemas/http/paging.ts';
import { migrationQuerySchema } from '../../schemas/http/result.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import type { Asker, Change, Deed } from '../requests/idempotent-changes.ts';
import { migrationIdOf, migrationInput } from '../requests/migration-input.ts';
import { hostOf } from '../requests/replica-machine.ts';
import { placementOf } from '../requests/replica-placement.ts';
import { runInTheWay } from '../requests/run-in-the-way.ts';
import { runsPage } from '../requests/runs-page.ts';
import { addEvents, seenOf } from './events.ts';
import { addSteering } from './steering.ts';

const tags = ['migrations'];

/** The steps that compare both states and report the outcome in their result. */
const comparing = new Set(['validate', 'soak-validate', 'rollback-validate', 'rollback-digest']);

export function addMigrations(app: ApiApp, context: ApiContext): void {
  addReads(app, context);
  addStarts(app, context);
  addResumeFromRecord(app, context);
  addSteering(app, context, {
    url: '/v1/migrations/:cluster/:member',
    kind: 'migration',
    tags,
    params: replicaParamsSchema,
    requests: withSenders(migrationRequests, ({ migrations }) => migrations),
    runQuery: migrationQuerySchema,
    subject: (replica, migrationId) => ({ replica, migrationId }),
    workflowId: (run) => migrationSubject(run).workflowId,
  });
}

function addReads(app: ApiApp, context: ApiContext): void {
  const { migrations } = context.clients(reader);
  app.get(
    '/v1/migrations',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          'List migrations of replicas, running ones first, then the last to end; the list can lag by a moment',
        operationId: 'listMigrations',
        querystring: migrationFilterSchema,
        response: { 200: migrationPageSchema },
      },
    },
    async (request) => {
      const { cluster, ...query } = request.query;
      const under = cluster === undefined ? undefined : `${cluster}/`;
      return runsPage({ ...query, under }, (page) => migrations.page(page));
    },
  );
  app.get(
    '/v1/migrations/:cluster/:member',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get the state of a migration: its phase, why it waits, and what is safe to do',
        operationId: 'getMigration',
        params: replicaParamsSchema,
        querystring: migrationQuerySchema,
        response: { 200: migrationSchema },
      },
    },
    async (request) =>
      answer(shownMigration(await migrations.status({ ...request.params, ...request.query }))),
  );
  app.get(
    '/v1/migrations/:cluster/:member/proof',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          'Get the proof and the comparisons that the workflow knows; "proofs" has the files',
        operationId: 'getMigrationProof',
        params: replicaParamsSchema,
        querystring: migrationQuerySchema,
        response: { 200: migrationProofSchema },
      },
    },
    async (request) => {
      const { replica, migrationId, status } = await migrations.status({
        ...request.params,
        ...request.query,
      });
      const results = status?.results ?? [];
      return answer({
        replica,
        migrationId,
        proof: status?.view?.proof ?? null,
        approved: status?.approved ?? null,
        comparisons: results.filter(({ did }) => comparing.has(did)),
      });
    },
  );
  addEvents(app, context, {
    url: '/v1/migrations/:cluster/:member/events',
    operationId: 'watchMigration',
    tags,
    params: replicaParamsSchema,
    subject: replicaWorkflowId,
    runQuery: migrationQuerySchema,
    read: async (replica, migrationId) => {
      const report = await migrations.status({ replica, migrationId });
      return seenOf(report, shownMigration(report));
    },
  });
}

/** Adds the summary to a report. */
export function shownMigration(
  report: MigrationReport,
): MigrationReport & { readonly summary: ReplicaView } {
  return { ...report, summary: replicaView(report) };
}

function addStarts(app: ApiApp, context: ApiContext): void {
  const { clients, changes } = context;
  app.post(
    '/v1/migrations',
    {
      config: { role: 'operate' },
      schema: {
        tags,
        summary: 'Migrate a replica: live if a storage host serves it, otherwise stopped',
        description: 'With dryRun=true, the response is a plan, as from POST /v1/plans.',
        operationId: 'startMigration',
        querystring: dryRunSchema,
        body: startMigrationSchema,
        response: { 202: startOperationSchema },
      },
    },
    async (request, reply) => {
      const make = request.query.dryRun === 'true' ? planning : starting;
      return changes.take(request, reply, (as) =>
        make({ ...request.body, ...request.placement }, as),
      );
    },
  );
  app.post(
    '/v1/plans',
    {
      config: { role: 'operate' },
      schema: {
        tags: ['plans'],
        summary: 'Run every check and show what a start would do; changes nothing',
        operationId: 'planMigration',
        body: startMigrationSchema,
        response: { 202: planOperationSchema },
      },
    },
    async (request, reply) =>
      changes.take(request, reply, (as) => planning({ ...request.body, ...request.placement }, as)),
  );

  function planning(given: StartMigration, as: Asker): Change {
    return {
      action: 'migration.plan',
      subject: replicaWorkflowId(given.replica),
      audited: false,
      does: withInput(given, as, (input) => ({
        digests: [],
        run: async () => ({
          ...(await clients(as.by).migrations.plan(requestOf(given, input))),
          ...(await runInTheWay(
            context.temporal,
            replicaWorkflowId(given.replica),
            given.migrationId,
          )),
        }),
      })),
    };
  }

  function starting(given: StartMigration, as: Asker): Change {
    return {
      action: 'migration.start',
      subject: replicaWorkflowId(given.replica),
      reason: given.reason ?? given.standalone?.note,
      does: withInput(given, as, (input) => ({
        digests: [inputDigest(input)],
        starts: input.migrationId,
        run: () => clients(as.by).migrations.start(requestOf(given, input)),
      })),
    };
  }

  /**
   * Builds the change from the migration's input. A complete body is checked at once, so that an
   * invalid body leaves its idempotency key unused.
   */
  function withInput(
    { gates: _gates, ...given }: StartMigration,
    as: Asker,
    deed: (input: MigrationInput) => Deed,
  ): Change['does'] {
    const { host, source } = given;
    if (host !== undefined && source !== undefined) {
      return deed(migrationInput({ ...given, host, source }, as));
    }
    const named = { ...given, migrationId: migrationIdOf(given, as.operationId) };
    return async () =>
      deed(migrationInput({ ...named, ...(await placementOf(context, named)) }, as));
  }
}

function requestOf({ safeguards, gates }: StartMigration, input: MigrationInput): MigrationRequest {
  return { ...input, ...(safeguards && { safeguards }), ...(gates && { gates }) };
}

function addResumeFromRecord(app: ApiApp, context: ApiContext): void {
  app.post(
    '/v1/migrations/:cluster/:member/resume-from-record',
    {
      // This request undoes an abandon, which requires the role `approve`.
      config: { role: 'approve' },
      schema: {
        tags,
        summary:
          'Continue the migration in the machine’s record with a new workflow, unless one is running',
        operationId: 'resumeMigrationFromRecord',
        params: replicaParamsSchema,
        body: resumeFromRecordSchema,
        response: { 202: resumeOperationSchema },
      },
    },
    async (request, reply) => {
      const { params: replica, body } = request;
      return context.changes.take(request, reply, ({ by }) => ({
        action: 'migration.resume-from-record',
        subject: replicaWorkflowId(replica),
        reason: body.reason,
        does: {
          digests: [],
          run: async () => {
            const host = body.host ?? (await hostOf(context, replica));
            return context
              .clients(by)
              .migrations.resumeFromRecord(replica, { host, lift: body.lift });
          },
        },
      }));
    },
  );
}
