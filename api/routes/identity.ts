/** Who the caller is, and what the caller may change. */
import { identityQuerySchema, identitySchema } from '../../schemas/http/identity.ts';
import { principalOf } from '../auth/authentication.ts';
import { permittedRequests } from '../auth/permissions.ts';
import { answer, type ApiApp, type ApiContext } from '../context.ts';

export function addIdentity(app: ApiApp, context: ApiContext): void {
  app.get(
    '/v1/identity',
    {
      config: { role: 'view' },
      schema: {
        tags: ['overview'],
        summary: 'Get the caller’s name, role and limits',
        operationId: 'getIdentity',
        querystring: identityQuerySchema,
        response: { 200: identitySchema },
      },
    },
    async (request) => {
      const { name, role, by, grants, warning } = principalOf(request);
      const [cluster, member] = request.query.subject?.split('/') ?? [];
      return answer({
        name,
        role,
        authentication: by,
        ...(grants.some(({ labels }) => labels !== null) && { grants }),
        ...(warning !== undefined && { warning }),
        ...(cluster !== undefined && {
          permitted: await permittedRequests(context, grants, { cluster, member }),
        }),
      });
    },
  );
}
