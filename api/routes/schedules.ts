/** Schedules of fleets' rollouts. */
import {
  createSchedule,
  previewSchedule,
  requireRevision,
  updateSchedule,
  type WholeSchedule,
} from '../../client/schedules/edit-schedule.ts';
import { noteTrigger } from '../../client/schedules/note-trigger.ts';
import { withItsFreezes } from '../../client/schedules/plan-schedule.ts';
import { withStored } from '../../client/schedules/stored-settings.ts';
import {
  scheduleRequests,
  type ScheduleRequest,
} from '../../client/schedules/schedule-requests.ts';
import { scheduleRole } from '../../client/steering-requests.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { scheduleId } from '../../core/ids.ts';
import { settingsText } from '../../core/view/schedule-view.ts';
import { mayReasonSchema } from '../../schemas/http/operation.ts';
import { dryRunSchema } from '../../schemas/http/paging.ts';
import {
  createScheduleSchema,
  putScheduleSchema,
  scheduleEditOperationSchema,
  scheduleFilterSchema,
  scheduleListSchema,
  scheduleOperationSchema,
  scheduleParamsSchema,
  scheduleSchema,
  updateScheduleSchema,
  type CreateSchedule,
} from '../../schemas/http/schedule.ts';
import { copySchedule } from '../../worker/control/keep-schedules.ts';
import { answer, editorOf, reader, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';
import type { Asker, Change } from '../requests/idempotent-changes.ts';
import { rolloutsOf } from '../requests/rollout-input.ts';
import { conditionalHeaders, excludedTagsIn, problemAnswer, tagsIn } from '../route-schemas.ts';
import { summaryOf } from './steering.ts';

const tags = ['schedules'];

export function addSchedules(app: ApiApp, context: ApiContext): void {
  addReads(app, context);
  addCreation(app, context);
  addPut(app, context);
  addUpdate(app, context);
  addSteering(app, context);
}

function addReads(app: ApiApp, context: ApiContext): void {
  const { schedules } = context.clients(reader);
  context.metrics.showSchedules(async () => {
    const own = await context.store.origins.skips();
    const all = await schedules.list({ limit: 1000 });
    return all.map((one) => ({ ...one, skipped: one.skipped + (own.get(one.schedule) ?? 0) }));
  });
  app.get(
    '/v1/schedules',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'List schedules by name, with their next and recent runs',
        operationId: 'listSchedules',
        querystring: scheduleFilterSchema,
        response: { 200: scheduleListSchema },
      },
    },
    async (request) =>
      answer({ items: await withStored(context.store, await schedules.list(request.query)) }),
  );
  app.get(
    '/v1/schedules/:schedule',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get the next, recent and missed runs of a schedule',
        operationId: 'getSchedule',
        params: scheduleParamsSchema,
        response: { 200: scheduleSchema },
      },
    },
    async (request, reply) => {
      const found = await schedules.describe(request.params.schedule);
      const [report = found] = await withStored(context.store, [found]);
      void reply.header('etag', `"${report.revision}"`);
      return answer(report);
    },
  );
}

function addCreation(app: ApiApp, context: ApiContext): void {
  const { changes, store } = context;
  app.post(
    '/v1/schedules',
    {
      config: { role: 'admin' },
      bodyLimit: limits.selectionBytes,
      schema: {
        tags,
        summary: 'Migrate a fleet at set times; each run follows one pinned configuration',
        operationId: 'createSchedule',
        body: createScheduleSchema,
        response: { 202: scheduleOperationSchema },
      },
    },
    async (request, reply) => changes.take(request, reply, (as) => creation(request.body, as)),
  );

  function creation(given: CreateSchedule, as: Asker): Change {
    const { reason: _reason, selection, policy, ...rest } = given;
    const { schedule } = given;
    return {
      action: 'schedule.create',
      subject: scheduleId(schedule),
      reason: settingsText(given),
      does: async () => {
        const rollouts = await rolloutsOf(context, { policy, selection }, as);
        const snapshot = await store.snapshots.put(rollouts);
        return {
          digests: [snapshot],
          run: async () => {
            await createSchedule(editorOf(context, as.by), rest, {
              rollouts,
              selection,
              isFromFile: false,
            });
            return kept(context, { schedule });
          },
        };
      },
    };
  }
}

const editing = { config: { role: 'admin' }, bodyLimit: limits.selectionBytes } as const;

const editSchema = {
  tags,
  params: scheduleParamsSchema,
  headers: conditionalHeaders,
  response: { 202: scheduleEditOperationSchema, 412: problemAnswer(412) },
};

/**
 * Returns the revisions that a request expects. `If-Match` takes precedence over the body's
 * revision.
 */
function expectedOf(header?: string, revision?: string): string[] | undefined {
  const revisions = tagsIn(header)?.map((tag) => tag.replaceAll('"', ''));
  return revisions ?? (revision === undefined ? undefined : [revision]);
}

function addPut(app: ApiApp, context: ApiContext): void {
  const summary = 'Create or replace a schedule; the same request again changes nothing';
  app.put(
    '/v1/schedules/:schedule',
    {
      ...editing,
      schema: {
        ...editSchema,
        summary,
        description: 'With dryRun=true, the response only has the plan with its differences.',
        operationId: 'putSchedule',
        querystring: dryRunSchema,
        body: putScheduleSchema,
      },
    },
    async (request, reply) => {
      const { body, headers } = request;
      const { schedule } = request.params;
      if ((body.schedule ?? schedule) !== schedule)
        throw fail('request.invalid', { reason: 'the body names another schedule than the path' });
      const { fleet, when, timeZone, overlap, paused, note, policy, selection } = body;
      const { followInventory = false } = body;
      const state = {
        ...(paused !== undefined && { paused }),
        ...(note !== undefined && { note }),
      };
      const given = { schedule, fleet, when, timeZone, overlap, followInventory, ...state };
      const expected = expectedOf(headers['if-match'], body.revision);
      const excluded = excludedTagsIn(headers['if-none-match']);
      const asked = { given: { ...given, policy, selection }, expected, excluded };
      const isDryRun = request.query.dryRun === 'true';
      const put = async (as: Asker) =>
        isDryRun
          ? previewPut(context, as, asked)
          : kept(context, await putSchedule(context, as, asked));
      return context.changes.take(request, reply, (as) => ({
        action: 'schedule.put',
        subject: scheduleId(schedule),
        reason: settingsText(body),
        audited: !isDryRun,
        does: { digests: [], run: () => put(as) },
      }));
    },
  );
}

interface SchedulePut {
  readonly given: WholeSchedule;
  readonly expected: readonly string[] | undefined;
  readonly excluded: readonly string[];
}

async function previewPut(
  context: ApiContext,
  { by }: Asker,
  { given, expected, excluded }: SchedulePut,
) {
  const { schedule } = given;
  const editor = editorOf(context, by);
  const { revision, differences, plan } = await previewSchedule(editor, given);
  const changed = revision === null || differences.length > 0;
  if (revision !== null) await requireNoneMatch(context, schedule, excluded);
  if (changed) requireRevision(schedule, expected, revision);
  const whole = { ...(await withItsFreezes(editor, plan)), ...(revision && { differences }) };
  return { schedule, revision: revision ?? '', changed, plan: whole };
}

/** Replaces the schedule, or creates it. Temporal decides between two concurrent creations. */
async function putSchedule(
  context: ApiContext,
  as: Asker,
  { given, expected, excluded }: SchedulePut,
): Promise<{ schedule: string; revision: string | undefined; changed: boolean }> {
  const { policy, selection, ...settings } = given;
  const { schedule } = given;
  const editor = editorOf(context, as.by);
  try {
    await requireNoneMatch(context, schedule, excluded);
    return await updateSchedule(editor, given, { expected, isWhole: true });
  } catch (error) {
    if (!hasCode(error, 'schedule.not-found')) throw error;
  }
  requireRevision(schedule, expected, null);
  const rollouts = await rolloutsOf(context, { policy, selection }, as);
  try {
    const source = { rollouts, selection, isFromFile: false };
    await createSchedule(editor, { paused: false, note: '', ...settings }, source);
  } catch (error) {
    if (hasCode(error, 'schedule.exists')) await requireNoneMatch(context, schedule, excluded);
    throw error;
  }
  const { revision } = await context.clients(as.by).schedules.describe(schedule);
  return { schedule, revision, changed: true };
}

/** Checks the revisions of `If-Match`, if any. @throws `schedule.changed`, `schedule.not-found` */
async function requireMatch(
  { clients }: ApiContext,
  schedule: string,
  expected: readonly string[] | undefined,
): Promise<void> {
  if (expected === undefined || expected.includes('*')) return;
  const { revision: actual = '' } = await clients(reader).schedules.describe(schedule);
  requireRevision(schedule, expected, actual);
}

/** Checks the tags of `If-None-Match`, if any. @throws `request.exists`, `schedule.not-found` */
async function requireNoneMatch(
  { clients }: ApiContext,
  schedule: string,
  excluded: readonly string[],
): Promise<void> {
  if (excluded.length === 0) return;
  const actual = `"${(await clients(reader).schedules.describe(schedule)).revision}"`;
  if (excluded.includes('*') || excluded.includes(actual))
    throw fail('request.exists', { subject: `schedule ${schedule}`, actual });
}

function addUpdate(app: ApiApp, context: ApiContext): void {
  const summary = 'Change only the given settings; without any, pin the current inventory';
  app.post(
    '/v1/schedules/:schedule/update',
    {
      ...editing,
      schema: { ...editSchema, summary, operationId: 'updateSchedule', body: updateScheduleSchema },
    },
    async (request, reply) => {
      const { schedule } = request.params;
      const { reason: _reason, revision, ...change } = request.body;
      const expected = expectedOf(request.headers['if-match'], revision);
      const update = async (by: string) => {
        await requireNoneMatch(context, schedule, excludedTagsIn(request.headers['if-none-match']));
        return updateSchedule(editorOf(context, by), { ...change, schedule }, { expected });
      };
      return context.changes.take(request, reply, ({ by }) => ({
        action: 'schedule.update',
        subject: scheduleId(schedule),
        reason: settingsText(request.body),
        does: { digests: [], run: async () => kept(context, await update(by)) },
      }));
    },
  );
}

/**
 * Copies a changed schedule into the store. If that fails, the change has still been made, and the
 * store worker copies the schedule a little later.
 */
async function kept<Result extends { schedule: string }>(
  { temporal: client, store }: ApiContext,
  result: Result,
): Promise<Result> {
  await copySchedule({ client, store }, result.schedule).catch(() => {});
  return result;
}

function addSteering(app: ApiApp, context: ApiContext): void {
  const { changes, clients } = context;
  for (const [name, does] of Object.entries<ScheduleRequest>(scheduleRequests)) {
    const method = name === 'delete' ? 'DELETE' : 'POST';
    app.route({
      method,
      url: `/v1/schedules/:schedule${method === 'DELETE' ? '' : `/${name}`}`,
      config: { role: scheduleRole },
      schema: {
        tags,
        summary: summaryOf(does),
        operationId: `${name}Schedule`,
        params: scheduleParamsSchema,
        ...(method === 'POST' && { body: mayReasonSchema }),
        headers: conditionalHeaders,
        response: { 202: scheduleOperationSchema, 412: problemAnswer(412) },
      },
      handler: async (request, reply) => {
        const { schedule } = request.params;
        const { reason } = (request.body ?? {}) as { readonly reason?: string };
        return changes.take(request, reply, ({ by }) => ({
          action: `schedule.${name}`,
          subject: scheduleId(schedule),
          reason,
          does: {
            digests: [],
            run: async () => {
              await requireMatch(context, schedule, expectedOf(request.headers['if-match']));
              await requireNoneMatch(
                context,
                schedule,
                excludedTagsIn(request.headers['if-none-match']),
              );
              const { schedules } = clients(by);
              if (name === 'trigger') {
                const started = await schedules.start(schedule);
                await noteTrigger(context.store, started, { by, reason });
                return kept(context, started);
              }
              await does.send(schedules, schedule, reason ?? '');
              return kept(context, { schedule });
            },
          },
        }));
      },
    });
  }
}
