/**
 * Delivers the messages that a run's checkpoint contains. These messages are older than any that
 * Temporal has for this workflow, so they are passed to the same handlers first.
 */
import { defineSignal, setHandler, type SignalDefinition } from '@temporalio/workflow';

import type { InboxMessage } from '../../schemas/checkpoint/checkpoint.ts';
import { isNew, type PendingRequest, type Requestable } from './requests.ts';
import { takeSigned } from './signed-orders.ts';

interface WithInbox {
  inbox: readonly InboxMessage[];
}

export interface SignalHandler {
  readonly name: string;
  readonly handle: (given: unknown) => void;
}

export function onSignal<Args extends [] | [unknown]>(
  { name }: SignalDefinition<Args>,
  handle: (given: Args[0]) => void,
): SignalHandler {
  return { name, handle };
}

/** @param cancel applies a cancellation that the previous workflow had not seen */
export function serveSignals(
  state: WithInbox,
  handlers: readonly SignalHandler[],
  cancel: () => void = () => {},
): void {
  const all = [...handlers, { name: 'cancel', handle: cancel }];
  for (const { name, given } of takeFromInbox(state, ({ kind }) => kind === 'signal'))
    all.find((one) => one.name === name)?.handle(given);
  for (const { name, handle } of handlers) setHandler(defineSignal<[unknown]>(name), handle);
}

/** Applies the updates of the inbox. They were checked when the run accepted them. */
export function repeatUpdates<Requests>(
  state: Requestable & WithInbox,
  { apply, accept }: Readonly<Record<'apply' | 'accept', (one: PendingRequest<Requests>) => void>>,
): void {
  for (const { kind, ...message } of takeFromInbox(state, (one) => one.kind !== 'signal')) {
    const request = message as PendingRequest<Requests>;
    const isFresh = isNew(state, request.given);
    if (kind === 'logged') apply(request);
    else if (isFresh) {
      takeSigned(state, request.given);
      accept(request);
    }
  }
}

/**
 * Postpones a request whose audit line is already written, until the run has found the members or
 * clusters that the request applies to.
 */
export function postpone(state: WithInbox, request: Pick<InboxMessage, 'name' | 'given'>): void {
  state.inbox = [...state.inbox, { kind: 'logged', ...request }];
}

function takeFromInbox(state: WithInbox, isMeant: (one: InboxMessage) => boolean): InboxMessage[] {
  const taken = state.inbox.filter(isMeant);
  state.inbox = state.inbox.filter((one) => !isMeant(one));
  return taken;
}
