/** Applies a fleet's file: its inventory, its schedules and its freezes (OPS-26). */
import pLimit from 'p-limit';

import {
  carryOut,
  freezingOf,
  planApply,
  previewOf,
  type ApplyPlan,
} from '../../client/apply/apply-file.ts';
import { exclusively } from '../../control/store/exclusive-work.ts';
import { fail } from '../../core/errors.ts';
import {
  applyOperationSchema,
  applyQuerySchema,
  applySchema,
  type Applied,
} from '../../schemas/http/apply.ts';
import { problemsText, type FileProblem } from '../../schemas/parsing/yaml-file.ts';
import { editorOf, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';
import type { Asker } from '../requests/idempotent-changes.ts';
import { readBy } from '../requests/large-bodies.ts';

/** How long an apply waits for an apply that another server is running. */
const waitMs = 60_000;

export function addApply(app: ApiApp, context: ApiContext): void {
  const inTurn = pLimit(1);
  app.post(
    '/v1/apply',
    {
      config: { role: 'admin', dryRunRole: 'view' },
      bodyLimit: limits.inventoryBytes,
      schema: {
        tags: ['inventory'],
        summary: 'Make the inventory, the schedules and the freezes match a file',
        description:
          'With dryRun=true, the response only lists the changes, and the role view suffices.',
        operationId: 'apply',
        querystring: applyQuerySchema,
        body: applySchema,
        response: { 202: applyOperationSchema },
      },
    },
    async (request, reply) => {
      const { content, file = 'the file' } = request.body;
      const invalid = (problems: readonly FileProblem[]): Error =>
        fail('apply.invalid', { file, problems: problemsText(problems) });
      const apply = async ({ by, role }: Asker): Promise<Applied> => {
        const reading = await readBy('readFleetFile', content);
        if (!reading.ok) throw invalid(reading.problems);
        const checked = async (): Promise<ApplyPlan> => {
          const plan = await planApply(
            {
              editor: editorOf(context, by),
              ask: (hosts) => context.clients(by).machines.replicas(hosts),
              prune: request.query.prune === 'true',
              allowEmpty: request.query.allowEmpty === 'true',
            },
            reading.file,
          );
          if (plan.problems.length === 0) return plan;
          throw invalid(await readBy('placedProblems', content, plan.problems));
        };
        if (request.query.dryRun === 'true') return previewOf(await checked());
        const applied = await inTurn(() =>
          exclusively(context.store, { key: 'apply', waitMs }, async (isAlone) => {
            const plan = await checked();
            const done = await carryOut(plan, { file, role, isAlone });
            return { ...done, ...(await freezingOf(plan)) };
          }),
        );
        if (applied === null) throw fail('apply.busy', { file });
        return applied;
      };
      return context.changes.take(request, reply, (as) => ({
        action: 'apply',
        subject: 'inventory',
        // Each change that the apply makes writes its own audit lines.
        audited: false,
        does: { digests: [], run: () => apply(as) },
      }));
    },
  );
}
