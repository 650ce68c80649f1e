/**
 * The SDK retries a failed call from a timer. If the connection was closed in between, gRPC throws
 * there, which would end the process. With these interceptors, only the call fails.
 */
import { InterceptingCall, Metadata, status, type Interceptor } from '@grpc/grpc-js';
import { defaultGrpcRetryOptions, makeGrpcRetryInterceptor } from '@temporalio/client';

import { messageOf } from '../../core/errors.ts';

const cancelIfClosed: Interceptor = (options, nextCall) => {
  try {
    return new InterceptingCall(nextCall(options));
  } catch (error) {
    return cancelledCall(messageOf(error));
  }
};

export const callRetries: Interceptor[] = [
  makeGrpcRetryInterceptor(defaultGrpcRetryOptions()),
  cancelIfClosed,
];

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
