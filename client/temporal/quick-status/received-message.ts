/** A message of Temporal's server, read by the numbers of its fields. */
import {
  allBytes,
  lastInt64,
  parseMessage,
  type WireField,
} from '../../../storage/braft-payloads/protobuf.ts';

export class ReceivedMessage {
  readonly #fields: readonly WireField[];

  constructor(bytes: Buffer) {
    this.#fields = parseMessage(bytes).fields;
  }

  /** Reads a field that is a message. For a repeated field, returns the first element. */
  message(field: number): ReceivedMessage | null {
    const [bytes] = allBytes(this.#fields, field);
    return bytes === undefined ? null : new ReceivedMessage(bytes);
  }

  messages(field: number): ReceivedMessage[] {
    return allBytes(this.#fields, field).map((bytes) => new ReceivedMessage(bytes));
  }

  text(field: number): string | null {
    return allBytes(this.#fields, field)[0]?.toString('utf8') ?? null;
  }

  /** Reads an integer field. An absent one is 0, as everywhere in proto3. */
  number(field: number): number {
    return Number(lastInt64(this.#fields, field) ?? 0n);
  }

  /** A `google.protobuf.Timestamp` as ISO text. */
  time(field: number): string | null {
    const time = this.message(field);
    if (time === null) return null;
    const ms = time.number(1) * 1_000 + Math.floor(time.number(2) / 1_000_000);
    return new Date(ms).toISOString();
  }

  /** The value that a map has for a key. */
  entry(field: number, key: string): ReceivedMessage | null {
    const entries = this.messages(field);
    return entries.find((entry) => entry.text(1) === key)?.message(2) ?? null;
  }
}

/** The JSON value of a `Payload`; null if the payload is empty or absent. */
export function payloadValue(payload: ReceivedMessage | null | undefined): unknown {
  const data = payload?.text(2) ?? '';
  return data === '' ? null : JSON.parse(data);
}
