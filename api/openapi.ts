/** The OpenAPI document, made from the routes' own schemas, and a page to read it. */
import swagger from '@fastify/swagger';
import swaggerUi from '@fastify/swagger-ui';
import { jsonSchemaTransform, jsonSchemaTransformObject } from 'fastify-type-provider-zod';

import type { ApiApp } from './context.ts';
import { withPortableSchemas } from './portable-schemas.ts';

export const docsPrefix = '/docs';

/**
 * The version of the resources under /v1. Raise it with every change that is visible to clients.
 */
const apiVersion = '1.1.0';

/** Removes unreferenced schemas: the input variants of responses, and the reverse. */
function onlyUsed<Document extends object>(document: Document): Document {
  const { components, ...rest } = document as Document & Components;
  const schemas = components?.schemas ?? {};
  const used = new Set<string>();
  const open: unknown[] = [rest];
  while (open.length > 0) {
    for (const [, name = ''] of JSON.stringify(open.pop()).matchAll(reference)) {
      if (used.has(name)) continue;
      used.add(name);
      open.push(schemas[name] ?? {});
    }
  }
  const kept = Object.entries(schemas)
    .filter(([name]) => used.has(name))
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  return { ...document, components: { ...components, schemas: Object.fromEntries(kept) } };
}

interface Components {
  readonly components?: { readonly schemas?: Readonly<Record<string, unknown>> };
}

const reference = /"#\/components\/schemas\/([^"]+)"/g;

export async function addOpenApi(app: ApiApp): Promise<void> {
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Quorumshift',
        version: apiVersion,
        description:
          'Migrates the storage of Raft groups: single replicas, clusters and fleets. See docs/reference/api.md.',
        license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
      },
      components: {
        securitySchemes: {
          token: {
            type: 'http',
            scheme: 'bearer',
            description:
              'An API token from "quorumshift token create". Its role determines what it may do.',
          },
        },
      },
    },
    transform: jsonSchemaTransform,
    transformObject: (document) =>
      withPortableSchemas(onlyUsed(jsonSchemaTransformObject(document))),
  });
  await app.register(swaggerUi, { routePrefix: docsPrefix, staticCSP: true });
}
