/** Proofs, and the reports of failed comparisons. A replica's machine keeps these files. */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { replicaParamsSchema } from '../../schemas/http/migration.ts';
import {
  proofAnswerSchema,
  proofFilterSchema,
  proofPageSchema,
  proofParamsSchema,
} from '../../schemas/http/proof.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import { cursorOf, placeOf } from '../requests/cursor.ts';
import { hostOf } from '../requests/replica-machine.ts';
import { problemAnswer } from '../route-schemas.ts';

const tags = ['migrations'];

export function addProofs(app: ApiApp, context: ApiContext): void {
  const { machines } = context.clients(reader);
  app.get(
    '/v1/migrations/:cluster/:member/proofs',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: "List a replica's proofs and difference reports, newest first",
        description: 'The API fetches them from the agent on the replica’s current machine.',
        operationId: 'listProofs',
        params: replicaParamsSchema,
        querystring: proofFilterSchema,
        response: { 200: proofPageSchema },
      },
    },
    async (request) => {
      const replica = request.params;
      const { limit, cursor } = request.query;
      const of = { proofs: replicaText(replica) };
      const host = await hostOf(context, replica);
      const page = await machines.proofs(host, { replica, after: placeOf(of, cursor), limit });
      const next = page.next === null ? null : cursorOf(of, page.next);
      return answer({ host, items: page.files, next });
    },
  );
  app.get(
    '/v1/migrations/:cluster/:member/proofs/:file',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get a proof or a difference report, as stored on the machine',
        description: '"quorumshift verify --proof" accepts a proof that was saved from here.',
        operationId: 'getProof',
        params: proofParamsSchema,
        response: { 200: proofAnswerSchema, 422: problemAnswer(422) },
      },
    },
    async (request) => {
      const { file, ...replica } = request.params;
      const bytes = await machines.proof(await hostOf(context, replica), replica, file);
      const parsed = proofAnswerSchema.safeParse(jsonOf(bytes));
      if (parsed.success) return parsed.data;
      const reason = 'it is neither a proof nor a report';
      throw fail('data.corrupt', { file, offset: 0, reason }, { cause: parsed.error });
    },
  );
}

function jsonOf(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch {
    return null;
  }
}
