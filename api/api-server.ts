/** The HTTP server: the rules that apply to every request, and the routes of each resource. */
import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';

import rateLimit from '@fastify/rate-limit';
import type { Client } from '@temporalio/client';
import fastify, { type FastifyError, type FastifyReply, type FastifyRequest } from 'fastify';
import { serializerCompiler, type ZodTypeProvider } from 'fastify-type-provider-zod';
import { safeParse, type $ZodType } from 'zod/v4/core';

import type { ControlStore } from '../control/store/control-store.ts';
import { fail } from '../core/errors.ts';
import type { ProxyConfig } from '../schemas/control-config.ts';
import { inPlainWords } from '../schemas/parsing/plain-issue.ts';
import { Authentication } from './auth/authentication.ts';
import { Permissions } from './auth/permissions.ts';
import type { RouteRole } from './auth/principal.ts';
import { clientsOf, type ApiApp } from './context.ts';
import { EventStreams } from './events/event-stream.ts';
import { limits } from './limits.ts';
import { ApiMetrics } from './metrics.ts';
import { addOpenApi, docsPrefix } from './openapi.ts';
import { problemOf, requestProblem, sendProblem, UnfitRequest } from './problems.ts';
import { Gate, isForHold } from './requests/gate.ts';
import { Changes, requireKey } from './requests/idempotent-changes.ts';
import { ReadBody, takeJsonAlone } from './requests/json-body.ts';
import { refuseConnection } from './requests/refuse-connection.ts';
import { completeSchema, isChange } from './route-schemas.ts';
import { addRoutes } from './routes/all-routes.ts';
import { escapeControls } from '../core/text/one-line.ts';

/** How long running requests may continue when the server shuts down. */
const settleMs = 15_000;

export interface ApiServerOptions {
  readonly temporal: Client;
  /** Temporal's address, for messages. */
  readonly address: string;
  readonly store: ControlStore;
  /** With `off`, any client that reaches the server may do everything. */
  readonly authentication: 'tokens' | 'off';
  /** The proxy that signs users in, if any. */
  readonly proxy?: ProxyConfig | null;
  /** The requests allowed per minute for each token, or for each address that sends no token. */
  readonly perMinute: number;
  /** Has the key with which the server signs the starts and decisions that it has authorized. */
  readonly keyDir?: string | undefined;
  /** Receives its log, in a command whose standard output is for people. */
  readonly logFile?: string | undefined;
}

/** A route of the server, as listed for the test of roles. */
export interface ApiRoute {
  readonly method: string;
  readonly url: string;
  readonly role: RouteRole | undefined;
}

export interface ApiServer {
  readonly app: ApiApp;
  readonly routes: readonly ApiRoute[];
}

/** Call `app.listen()` to start listening. `app.close()` ends streams and waits for changes. */
export async function createApiServer(options: ApiServerOptions): Promise<ApiServer> {
  const { temporal, address, store } = options;
  const app: ApiApp = fastify({
    logger: { level: 'warn', base: null, ...(options.logFile && { file: options.logFile }) },
    genReqId: () => randomUUID(),
    requestIdHeader: false,
    exposeHeadRoutes: true,
    bodyLimit: limits.bodyBytes,
    requestTimeout: limits.requestMs,
    routerOptions: { maxParamLength: limits.parameterBytes },
    http: {
      maxHeaderSize: limits.headerBytes,
      // Node uses the longer of the two time-outs, and for bodies it reads them only from here.
      requestTimeout: limits.requestMs,
      headersTimeout: limits.requestMs,
      connectionsCheckingInterval: limits.checkMs,
    },
    forceCloseConnections: 'idle',
    clientErrorHandler: (error: NodeJS.ErrnoException, socket: Socket) =>
      refuseConnection(error, socket),
    frameworkErrors: (error, request, reply) => {
      refuse(error, request, reply);
    },
  }).withTypeProvider<ZodTypeProvider>();
  const problem = (error: unknown, instance: string) => problemOf(error, { instance, address });
  const refuse = (error: FastifyError, request: FastifyRequest, reply: FastifyReply) => {
    const { error: known, errors } = requestProblem(error, request);
    const found = problem(known, request.id);
    if (found.status === 500) request.log.error({ err: error }, found.detail);
    if (found.status === 503) void reply.header('retry-after', '1');
    return sendProblem(reply, errors === undefined ? found : { ...found, errors });
  };
  const gate = new Gate();
  const streams = new EventStreams();
  const changes = new Changes({ store, problemOf: problem });
  const metrics = new ApiMetrics({
    streams: () => streams.size,
    requests: () => gate.size,
    operations: () => changes.size,
  });
  const authentication = new Authentication(
    options.authentication === 'off' ? null : { verify: (secret) => store.tokens.verify(secret) },
    options.proxy ?? null,
  );
  const clients = clientsOf(temporal, store, options.keyDir);
  const permissions = new Permissions({ temporal, store, clients, changes });

  app.decorateRequest('principal', null);
  app.decorateRequest('placement', null);
  app.decorateRequest('members', null);
  app.setErrorHandler<FastifyError>(refuse);
  app.setValidatorCompiler<$ZodType>(({ schema }) => (data) => {
    if (data instanceof ReadBody) return { value: data };
    const parsed = safeParse(schema, data, inPlainWords);
    return parsed.success
      ? { value: parsed.data }
      : { error: new UnfitRequest(parsed.error.issues) };
  });
  app.setSerializerCompiler(serializerCompiler);
  takeJsonAlone(app);

  app.addHook('onRequest', gate.enter);
  app.addHook('onRequest', authentication.identify);
  app.addHook('onRequest', gate.enterAsCaller);
  app.addHook('onResponse', metrics.observe);
  // People read responses in terminals too.
  app.addHook('onSend', (_request, reply, payload, done) => {
    const isJson = /\bjson\b/.test(String(reply.getHeader('content-type')));
    done(null, isJson && typeof payload === 'string' ? escapeControls(payload) : payload);
  });
  app.addHook('preParsing', async (request, reply) => {
    if (request.is404) return;
    await authentication.authorize(request, reply);
    await permissions.checkRoute(request);
    if (isChange(request.method) && request.routeOptions.config.refuses !== true) {
      requireKey(request);
    }
  });
  app.addHook('preHandler', permissions.checkChange);
  app.addHook('preClose', async () => {
    streams.close();
    await changes.settle(settleMs);
  });
  const routes = listRoutes(app);
  await app.register(rateLimit, {
    max: options.perMinute,
    timeWindow: '1 minute',
    keyGenerator: (request) =>
      `${isForHold(request) ? 'hold' : 'other'} ${request.principal?.id ?? request.ip}`,
    errorResponseBuilder: (_request, { max, after }) =>
      fail('api.rate-limited', { most: max, window: after }),
  });
  await addOpenApi(app);
  await app.register(async (scope: ApiApp) => {
    addRoutes(scope, {
      temporal,
      store,
      clients,
      authentication,
      changes,
      problemOf: problem,
      streams,
      metrics,
    });
    refuseOtherMethods(scope, routes);
  });
  app.setNotFoundHandler({ preHandler: app.rateLimit() }, (request) => {
    throw fail('request.not-found', { path: pathOf(request) });
  });
  await app.ready();
  return { app, routes };
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** An event stream, which stays open and counts toward the stream limit. */
    readonly stream?: boolean;
    /** Exempt from the limits on concurrent requests and on the request rate. */
    readonly always?: boolean;
    /** Handles the methods that a resource does not support. */
    readonly refuses?: boolean;
  }
}

/** Completes each route as it is registered, and records it. */
function listRoutes(app: ApiApp): ApiRoute[] {
  const routes: ApiRoute[] = [];
  app.addHook('onRoute', (route) => {
    const { method, url } = route;
    if (url.startsWith(docsPrefix)) route.config = { ...route.config, role: 'public' };
    const { role, refuses } = route.config ?? {};
    if (refuses === true) return;
    route.schema = completeSchema(route.schema ?? {}, { method, role });
    for (const one of [method].flat()) routes.push({ method: one, url, role });
  });
  return routes;
}

/** Without this, Fastify returns 404 if the resource exists but does not support the method. */
function refuseOtherMethods(app: ApiApp, routes: readonly ApiRoute[]): void {
  for (const url of new Set(routes.map((route) => route.url))) {
    if (url.startsWith(docsPrefix)) continue;
    const allowed = routes.flatMap((route) => (route.url === url ? [route.method] : []));
    const refuse = async (request: FastifyRequest, reply: FastifyReply): Promise<never> => {
      void reply.header('allow', allowed.join(', '));
      throw fail('request.method-not-allowed', {
        method: request.method,
        path: pathOf(request),
        allowed: allowed.join(', '),
      });
    };
    app.route({
      method: app.supportedMethods.filter((method) => !allowed.includes(method)),
      url,
      config: { role: 'public', refuses: true },
      schema: { hide: true },
      // Refuse before the body is read.
      onRequest: refuse,
      handler: refuse,
    });
  }
}

function pathOf(request: FastifyRequest): string {
  return request.url.split('?', 1)[0] ?? '';
}
