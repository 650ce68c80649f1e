/**
 * How a hashicorp/raft program encodes an entry's time in `raft.db` (FAM-15). The canonical entry
 * is the same for all of them, but a program may read only its own format:
 *
 *     short   msgpack's timestamp of 4, 8 or 12 bytes, or nil. go-msgpack 1.1.5 reads no other.
 *     long    Go's binary form of 15 bytes. go-msgpack 0.5.5 reads no other.
 *     none    The program is older than the field. Its next version may read either format, so an
 *             entry without a time stays without the field.
 */
const timeFormats = ['short', 'long', 'none'] as const;

export type TimeFormat = (typeof timeFormats)[number];

export function isTimeFormat(text: string): text is TimeFormat {
  return timeFormats.some((format) => format === text);
}

/** The warning of a plan or copy whose target needs the format, which the source does not show. */
export const unknownTimeFormat = {
  warning:
    'the source does not show how its program encodes times, so raft.db gets the long format, which go-msgpack 1.1.5 cannot read',
  remedy:
    'if "go version -m <program>" lists go-msgpack v1 and not v2, add "?time=short" to each boltdb URI',
} as const;
