/**
 * The runs that earlier releases left, and messages to add to them. Cutting a history after an
 * event simulates an upgrade at that moment.
 */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import proto from '@temporalio/proto';
import { expect } from 'vitest';

import type { Checkpoint } from '../../schemas/checkpoint/checkpoint.ts';
import {
  earlierRun,
  type EarlierRun,
  type Message,
} from '../../worker/control/handover/earlier-run.ts';

const { History } = proto.temporal.api.history.v1;

/** @param name a run of 0.15.0, unless the name begins with the folder of another release */
export function eventsOf(name: string) {
  const path = name.includes('/') ? name : `952c719/${name}`;
  const text = gunzipSync(readFileSync(`test/histories/${path}.json.gz`)).toString();
  return History.fromObject(JSON.parse(text) as object).events;
}

export const whole = (name: string): EarlierRun => earlierRun(name, eventsOf(name));

/** The run as it was after the first message that matches. */
export function after(
  name: string,
  matches: (message: Message<Record<string, unknown>>) => boolean,
) {
  const { messages } = whole(name);
  const found = (messages as Message<Record<string, unknown>>[]).find(matches);
  expect(found, String(matches)).toBeDefined();
  return earlierRun(name, eventsOf(name).slice(0, found?.at));
}

/** Adds messages that the run's code has seen. */
export function and(
  run: EarlierRun,
  ...more: (Pick<Message, 'kind' | 'name'> & Partial<Message>)[]
) {
  const added = more.map((one, i) => ({ given: {}, atMs: 0, at: 10_000 + 10 * i, ...one }));
  return { ...run, seenTo: Infinity, messages: [...run.messages, ...added] };
}

export const update = (name: string, given: object = {}) =>
  ({ kind: 'update', name, given: { operationId: name, by: 'ann', ...given } }) as const;

const usual: Readonly<Record<string, object>> = { audit: { by: 'quorumshift', action: '' } };

export const call = (name: string, given: object = {}, result: unknown = null) =>
  ({
    kind: 'call',
    name,
    given: { ...usual[name], ...given },
    end: { at: 0, atMs: 0, result },
  }) as const;

export const namesOf = ({ inbox }: Checkpoint): string[] => inbox.map(({ name }) => name);

export const signal = (name: string, given: object = {}) => {
  const sender = name.endsWith('Order') && { operationId: name, by: 'fleet/f' };
  return { kind: 'signal', name, given: { ...sender, ...given } } as const;
};

export const sent = (name: string, given: object = {}) => ({ kind: 'sent', name, given }) as const;

export const failedCall = (name: string, code: string, at = 1) => {
  const failure = { code, reason: `${name} has failed`, details: {} };
  return { ...call(name), end: { at, atMs: 0, failure } };
};

/** The minimal state of 0.15.0 for each workflow type. */
const blank: Readonly<Record<string, object>> = {
  migrateReplica: { problem: null, view: null, soak: {}, rollout: { coordinator: null } },
  migrateCluster: {
    rollout: null,
    members: [],
    fleet: { coordinator: null },
    waiting: null,
    transfer: {},
  },
  migrateFleet: {
    stopped: null,
    rollback: null,
    skip: [],
    approvedWaves: 0,
    announcedWaves: 0,
    clusters: [],
  },
  groupLease: { group: 'kv', holders: [], queue: [], sureAtMs: 0 },
};

/** The run as it is just after it has continued as new with these fields in its state. */
export function continuedWith(run: EarlierRun, fields: object): EarlierRun {
  type Argument = { state?: { request: Argument }; input?: object; inputDigest?: string };
  const argument = run.argument as Argument;
  const request = argument.state?.request ?? argument;
  const { input, inputDigest } = request;
  const common = {
    version: 3,
    startedMs: 0,
    log: { lines: [] },
    paused: false,
    bytesPerSecond: null,
  };
  const state = { ...common, ...blank[run.type], request, input, inputDigest, ...fields };
  return { ...run, argument: { state }, messages: [], listed: null };
}
