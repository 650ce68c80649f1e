/**
 * Turns the body of a steering request into a call of a client's method, and such a call back into
 * the body. A method has its request's name in camel case, and the body determines its arguments.
 */
import type { ProofName } from '../activities/contract.ts';
import type { Override } from '../core/migration/overrides.ts';
import { formOf, type ResumeForm } from '../core/situation/commands.ts';
import type { BodyName, BodyOf } from '../schemas/http/steering.ts';
import type { Accepted } from '../workflows/messages.ts';
import type { ControlPlane } from './control-plane.ts';
import type { AcceptedLoss } from './migrations.ts';
import type { ResumeRequest } from './resume/resume-run.ts';
import type { SteeringRequests } from './steering-requests.ts';
import type { FinalizeOptions, SkipOptions } from './temporal/cluster-client.ts';
import type { ApproveOptions } from './temporal/fleet-client.ts';
import type { OperationOptions, PauseOptions } from './temporal/workflow-calls.ts';

type Options = OperationOptions;

/** The arguments that follow the run. */
interface Arguments {
  plain: [options?: Options];
  hold: [options?: PauseOptions];
  resume: [options?: Options & ResumeForm];
  fleetResume: [options?: Options & Pick<ResumeRequest, keyof ResumeForm | 'clusters'>];
  reason: [reason: string, options?: Options];
  overrides: [allow: readonly Override[], options?: Options];
  rate: [bytesPerSecond: number | null, options?: Options];
  proof: [proof: ProofName, options?: Options];
  loss: [acceptance: AcceptedLoss, options?: Options];
  member: [member: string, options?: SkipOptions];
  memberOrAll: [given: Readonly<{ member: string | null; reason: string }>, options?: Options];
  cluster: [cluster: string, options?: Options];
  some: [options?: FinalizeOptions];
  wave: [options?: ApproveOptions];
  gate: [pass: Readonly<{ gate: string; reason: string }>, options?: Options];
}

interface CallForm<Body extends BodyName> {
  /**
   * A command passes all its options as the body, so this function picks the fields that it needs.
   */
  readonly call: (body: BodyOf<Body>, options: Options) => Arguments[Body];
  readonly request: (...given: Arguments[Body]) => [BodyOf<Body>, Options | undefined];
}

const forms: { readonly [Body in BodyName]: CallForm<Body> } = {
  plain: { call: (_body, options) => [options], request: (options) => [{}, options] },
  hold: {
    call: ({ reason }, options) => [{ ...options, reason }],
    request: (options) => [
      options?.reason === undefined ? {} : { reason: options.reason },
      options,
    ],
  },
  resume: {
    call: (body, options) => [{ ...options, ...formOf(body) }],
    request: (options) => [formOf(options), options],
  },
  fleetResume: {
    call: (body, options) => [{ ...options, ...fleetFormOf(body) }],
    request: (options) => [fleetFormOf(options), options],
  },
  reason: {
    call: ({ reason }, options) => [reason, options],
    request: (reason, options) => [{ reason }, options],
  },
  overrides: {
    call: ({ allow }, options) => [allow, options],
    request: (allow, options) => [{ allow: [...allow] }, options],
  },
  rate: {
    call: ({ bytesPerSecond }, options) => [bytesPerSecond, options],
    request: (bytesPerSecond, options) => [{ bytesPerSecond }, options],
  },
  proof: {
    call: ({ proof }, options) => [proof, options],
    request: (proof, options) => [{ proof }, options],
  },
  loss: { call: ({ loss, reason }, options) => [{ loss, reason }, options], request: asGiven },
  member: {
    call: ({ member, departed }, options) => [
      member,
      { ...options, ...(departed && { departed }) },
    ],
    request: (member, options) => [
      { member, ...(options?.departed && { departed: true }) },
      options,
    ],
  },
  memberOrAll: {
    call: ({ member, reason }, options) => [{ member, reason }, options],
    request: asGiven,
  },
  cluster: {
    call: ({ cluster }, options) => [cluster, options],
    request: (cluster, options) => [{ cluster }, options],
  },
  some: {
    call: ({ only }, options) => [{ ...options, only }],
    request: (options) => [{ ...(options?.only && { only: [...options.only] }) }, options],
  },
  wave: {
    call: ({ wave }, options) => [{ ...options, wave }],
    request: (options) => [options?.wave === undefined ? {} : { wave: options.wave }, options],
  },
  gate: { call: ({ gate, reason }, options) => [{ gate, reason }, options], request: asGiven },
};

function asGiven<Body>(body: Body, options?: Options): [Body, Options | undefined] {
  return [body, options];
}

function fleetFormOf(given?: ResumeRequest): BodyOf<'fleetResume'> {
  return { ...formOf(given), ...(given?.clusters && { clusters: [...given.clusters] }) };
}

type MethodName<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<MethodName<Rest>>}`
  : Name & string;

/** A client's methods for a table of requests. */
export type SteeringMethods<Requests extends SteeringRequests, Run> = {
  [Name in keyof Requests as MethodName<Name>]: (
    run: Run,
    ...given: Arguments[Requests[Name]['body']]
  ) => Promise<Accepted>;
};

export function camelCase(name: string): string {
  return name.replaceAll(/-(.)/g, (_dash, letter: string) => letter.toUpperCase());
}

/** @param given the arguments that follow the run @returns the body, and the call's options */
export function requestOfCall<Body extends BodyName>(
  body: Body,
  given: readonly unknown[],
): [BodyOf<Body>, Options | undefined] {
  return forms[body].request(...(given as Arguments[Body]));
}

type SteeredClients = Pick<ControlPlane, 'migrations' | 'clusters' | 'fleets'>;

export interface Sender<Run, Body extends BodyName = BodyName> {
  send(clients: SteeredClients, run: Run, body: BodyOf<Body>, options?: Options): Promise<Accepted>;
}

type Senders<Requests extends SteeringRequests, Run> = {
  readonly [Name in keyof Requests]: Requests[Name] & Sender<Run, Requests[Name]['body']>;
};

/** Gives each request a `send` that calls its method, which the client's type must have. */
export function withSenders<Requests extends SteeringRequests, Run>(
  requests: Requests,
  clientOf: (clients: SteeredClients) => SteeringMethods<NoInfer<Requests>, Run> & HasRun<Run>,
): Senders<Requests, Run> {
  const entries = Object.entries(requests).map(([name, request]) => {
    const send: Sender<Run>['send'] = (clients, run, body, options = {}) => {
      const client = clientOf(clients);
      const method = Reflect.get(client, camelCase(name)) as Method;
      return method.call(client, run, ...callOf(request.body, body, options));
    };
    return [name, { ...request, send }];
  });
  return Object.fromEntries(entries) as Senders<Requests, Run>;
}

type Method = (...given: unknown[]) => Promise<Accepted>;

/** Lets the compiler infer how a client names its runs. */
interface HasRun<Run> {
  readonly status: (run: Run) => unknown;
}

function callOf<Body extends BodyName>(
  name: Body,
  body: BodyOf<Body>,
  options: Options,
): unknown[] {
  return forms[name].call(body, options);
}
