/**
 * Responses with entries are copied once on their way out, into gRPC's frame. The generated code
 * would copy them twice before that, which counts for an entry of 60 MiB.
 */
import { WireType } from '@bufbuild/protobuf/wire';

import { ReadResponse, StorageHostService } from '../proto/gen/storage_host.ts';

/** The number of `canonical`, the last field of ReadResponse. */
const canonicalField = 2;

/** All that grpc-js needs from a message (`serializeMessage` in its server-interceptors.ts). */
type Serialized = Pick<Buffer, 'byteLength' | 'copy'>;

function responseSerialize(response: ReadResponse): Buffer {
  const { canonical } = response;
  const head = ReadResponse.encode({ ...response, canonical: Buffer.alloc(0) })
    .tag(canonicalField, WireType.LengthDelimited)
    .uint32(canonical.length)
    .finish();
  const serialized: Serialized = {
    byteLength: head.length + canonical.length,
    copy: (frame, at = 0) => {
      frame.set(head, at);
      return head.length + canonical.copy(frame, at + head.length);
    },
  };
  return serialized as Buffer;
}

/** The protocol's service, as the storage host serves it. */
export const servedService = {
  ...StorageHostService,
  read: { ...StorageHostService.read, responseSerialize },
  readBatch: { ...StorageHostService.readBatch, responseSerialize },
};
