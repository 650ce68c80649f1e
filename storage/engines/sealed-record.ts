/**
 * A record of JSON with its own checksum, as its last member:
 *
 *     {"first":"1","last":"9","crc32c":"0f1e2d3c"}
 *
 * It is the CRC-32C of all bytes before `,"crc32c"`. Readers that know nothing of it ignore it.
 */
import { crc32c } from '../bulk/native-packages.ts';

const sealBytes = ',"crc32c":"00000000"}'.length;

/** @param json an object with at least one member */
export function sealRecord(json: Buffer): Buffer {
  const body = json.subarray(0, -1);
  return Buffer.concat([body, Buffer.from(sealOf(body))]);
}

function sealOf(body: Buffer): string {
  return `,"crc32c":"${crc32c(body).toString(16).padStart(8, '0')}"}`;
}

/**
 * `absent` means that the record predates checksums. The reader must then require that it has only
 * the members of that time, because a seal that is damaged beyond recognition looks like an unknown
 * member.
 */
export function checkSeal(record: Buffer): 'right' | 'wrong' | 'absent' {
  const seal = record.subarray(-sealBytes).toString('latin1');
  if (!/^,"crc32c":"[0-9a-f]{8}"\}$/.test(seal)) return 'absent';
  return seal === sealOf(record.subarray(0, -sealBytes)) ? 'right' : 'wrong';
}
