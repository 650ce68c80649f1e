/** Repeats failed calls to Temporal, as its SDK does, with three corrections. */
import {
  InterceptingCall,
  Metadata,
  status,
  type Interceptor,
  type NextCall,
  type StatusObject,
} from '@grpc/grpc-js';
import { defaultGrpcRetryOptions, makeGrpcRetryInterceptor } from '@temporalio/client';

import { messageOf } from '../../core/errors.ts';

/**
 * Fails the call if the connection was closed since its last attempt. The SDK retries from a timer,
 * where gRPC would throw and end the process.
 */
const cancelIfClosed: Interceptor = (options, nextCall) => {
  try {
    return new InterceptingCall(nextCall(options));
  } catch (error) {
    return cancelledCall(messageOf(error));
  }
};

/**
 * Returns whether a call's first attempt was answered with "namespace not found". A busy server
 * also says that a namespace is not found when its database takes over 3 s to return it
 * (`getNamespaceByNamePersistence` in its nsregistry/registry.go). So that answer is confirmed.
 */
function isUnconfirmed(attempt: number, { code, details }: StatusObject): boolean {
  return attempt === 1 && code === status.NOT_FOUND && /^Namespace .+ is not found/.test(details);
}

const sdkRetries = defaultGrpcRetryOptions();

const retrying = makeGrpcRetryInterceptor({
  ...sdkRetries,
  retryableDecider: (attempt, ended) =>
    sdkRetries.retryableDecider(attempt, ended) || isUnconfirmed(attempt, ended),
});

/** Cancels the attempt in progress, and any later one. The SDK cancels only the first. */
const cancellably: Interceptor = (options, nextCall) => {
  const details = 'Cancelled on client';
  let isCancelled = false;
  let attempt: ReturnType<NextCall> | undefined;
  const call = retrying(options, (again) => {
    attempt = isCancelled ? cancelledCall(details) : nextCall(again);
    return attempt;
  });
  return new InterceptingCall(call, {
    cancel: () => {
      isCancelled = true;
      attempt?.cancelWithStatus(status.CANCELLED, details);
    },
  });
};

export const callRetries: Interceptor[] = [cancellably, cancelIfClosed];

function cancelledCall(details: string): InterceptingCall {
  return new InterceptingCall({
    start: (_metadata, listener) =>
      process.nextTick(() => {
        // The SDK expects a message before every status, as gRPC delivers it.
        listener?.onReceiveMessage?.(null);
        listener?.onReceiveStatus?.({ code: status.CANCELLED, details, metadata: new Metadata() });
      }),
    sendMessage: () => {},
    sendMessageWithContext: () => {},
    startRead: () => {},
    halfClose: () => {},
    cancelWithStatus: () => {},
    getPeer: () => 'unknown',
    getAuthContext: () => null,
  });
}
