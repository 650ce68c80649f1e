/** What a schedule would do before it is created or changed, and what its next run will do. */
import { previewSchedule } from '../../client/schedules/edit-schedule.ts';
import { planNextRun, withItsFreezes } from '../../client/schedules/plan-schedule.ts';
import { scheduleId } from '../../core/ids.ts';
import { nextRunOperationSchema, nextRunQuestionSchema } from '../../schemas/http/estimate.ts';
import {
  planScheduleSchema,
  scheduleParamsSchema,
  schedulePlanOperationSchema,
} from '../../schemas/http/schedule.ts';
import { editorOf, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';

export function addSchedulePlans(app: ApiApp, context: ApiContext): void {
  app.post(
    '/v1/schedule-plans',
    {
      config: { role: 'operate' },
      bodyLimit: limits.selectionBytes,
      schema: {
        tags: ['plans'],
        summary: 'Check a new or changed schedule, and list its waves and runs; changes nothing',
        operationId: 'planSchedule',
        body: planScheduleSchema,
        response: { 202: schedulePlanOperationSchema },
      },
    },
    async (request, reply) => {
      const { reason: _reason, ...given } = request.body;
      const plan = async (by: string) => {
        const editor = editorOf(context, by);
        const { plan: found, revision, differences } = await previewSchedule(editor, given);
        return { ...(await withItsFreezes(editor, found)), ...(revision && { differences }) };
      };
      return context.changes.take(request, reply, ({ by }) => ({
        action: 'schedule.plan',
        subject: scheduleId(given.schedule),
        audited: false,
        does: { digests: [], run: () => plan(by) },
      }));
    },
  );
  app.post(
    '/v1/schedules/:schedule/plan',
    {
      config: { role: 'operate' },
      schema: {
        tags: ['plans'],
        summary: 'Run the checks of a schedule’s next run, and estimate it; changes nothing',
        operationId: 'planNextRun',
        params: scheduleParamsSchema,
        body: nextRunQuestionSchema,
        response: { 202: nextRunOperationSchema },
      },
    },
    async (request, reply) => {
      const { params, body } = request;
      const plan = (by: string) =>
        planNextRun(editorOf(context, by), params.schedule, body.measure);
      return context.changes.take(request, reply, ({ by }) => ({
        action: 'schedule.plan',
        subject: scheduleId(params.schedule),
        audited: false,
        does: { digests: [], run: () => plan(by) },
      }));
    },
  );
}
