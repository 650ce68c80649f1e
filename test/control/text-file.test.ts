import { describe, expect, test } from 'vitest';

import { decodeText, encodeText } from '../../schemas/parsing/text-file.ts';

const text = 'host: "m\u{e4}"\n';

describe('text of files', () => {
  test.each([
    ['UTF-8', Buffer.from(text), text],
    ['UTF-8 with a mark', Buffer.from(`\u{feff}${text}`), `\u{feff}${text}`],
    ['UTF-16 as Windows saves it', Buffer.from(`\u{feff}${text}`, 'utf16le'), `\u{feff}${text}`],
    [
      'UTF-16, the other way round',
      Buffer.from(`\u{feff}${text}`, 'utf16le').swap16(),
      `\u{feff}${text}`,
    ],
    ['nothing', Buffer.alloc(0), ''],
  ])('%s is read, and written as it was', (_what, bytes, says) => {
    const decoded = decodeText(bytes);
    expect(decoded.text).toBe(says);
    expect(encodeText(decoded)).toEqual(bytes);
  });

  test.each([
    ['Latin-1', Buffer.from(text, 'latin1')],
    ['half a character at the end', Buffer.from('m\u{e4}').subarray(0, 2)],
    ['UTF-16 without a mark', Buffer.from('a: 1\n', 'utf16le')],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])],
    ['half a unit of UTF-16', Buffer.from(`\u{feff}${text}`, 'utf16le').subarray(0, 9)],
  ])('%s is refused, with a remedy', (_what, bytes) => {
    expect(() => decodeText(bytes)).toThrow(/^it is not UTF-8.*save it as UTF-8$/);
  });
});
