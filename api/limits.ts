/** Limits for one client, and for all together. */

const kibibyte = 1024;

export const limits = {
  /** The size of a body. An inventory of 10,000 members is about 2 MB and has its own limit. */
  bodyBytes: 256 * kibibyte,
  inventoryBytes: 16 * 1024 * kibibyte,
  /** The heap of the thread that reads a large body. */
  readerMebibytes: 512,
  /** The size of a body that lists its clusters, up to 10,000. */
  selectionBytes: 1024 * kibibyte,
  /** The nesting depth of objects and arrays. Valid requests have at most eight levels. */
  jsonDepth: 32,
  /** The limit of a URL. The longest legitimate URL has a cursor of 1,200 bytes and its filters. */
  urlBytes: 4 * kibibyte,
  /** The size of a name in the path. */
  parameterBytes: 256,
  /** The total size of a request's first line and headers. Node refuses larger requests. */
  headerBytes: 16 * kibibyte,
  /** Concurrent requests, not counting streams. */
  requests: 200,
  /** Concurrent pauses, stops and new freezes, in addition to `requests`. */
  holds: 50,
  /** The part of `requests` and of `holds` that one token or user may take. */
  shareOfOne: 0.5,
  /** The longest time that `Prefer: wait` delays the response to a change. */
  waitSeconds: 60,
  /** A read of Temporal fails after this time, so that its request frees its slot. */
  readMs: 8_000,
  /** Concurrent event streams. */
  streams: 500,
  /** Concurrent event streams of one token. */
  streamsOfOne: 250,
  /** A client that takes longer than this to send its request is disconnected. */
  requestMs: 30_000,
  /** How often `requestMs` is checked. Node's default of 30 s would double the limit. */
  checkMs: 5_000,
} as const;
