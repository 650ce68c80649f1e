/** A user's text cannot steer the terminal of another user, or imitate a line of output. */
import { describe, expect, test } from 'vitest';

import { messageText } from '../../cli/text/terminal-text.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import { auditFact, withStore } from '../control/open-store.ts';
import { runCli } from './run-cli.ts';

const hostile = 'a\u001b[8m\u009b\r\n\u202e\u2066b';
const unsafe = /(?!\n)[\p{Cc}\p{Bidi_Control}]/u;

describe('a user’s text [OPS-22]', () => {
  test('has no control character in a list, and keeps its value in JSON', () =>
    withStore(async (store, controlDir) => {
      await store.audit.append({ ...auditFact('a'), by: hostile, reason: hostile });
      const printed = async (...args: string[]): Promise<string> => {
        const { stdout } = await runCli(['audit', ...args, '--control-dir', controlDir]);
        expect(stdout.toString()).not.toMatch(unsafe);
        return stdout.toString();
      };
      expect(await printed('list')).not.toMatch(/^\ufffd/m);
      for (const args of [['list', '-o', 'jsonl'], ['export']])
        expect(JSON.parse(await printed(...args))).toMatchObject({ by: hostile, reason: hostile });
    }));

  test('stays on the line of an error, which keeps only its own colors', () =>
    withStore(async (_, controlDir) => {
      const args = ['token', 'revoke', `${hostile}\u001b[31m`, '--control-dir', controlDir];
      const { stderr } = await runCli(args, { env: { NO_COLOR: undefined, FORCE_COLOR: '1' } });
      const [first = '', second] = stderr.split('\n');
      const [label, message] = first.split('\u001b[39m');
      expect(label).toBe('\u001b[31merror [token.unknown]');
      expect(message).toContain('a\ufffd[8m\ufffd \ufffd\ufffdb\ufffd[31m');
      expect(second).toContain('what to do:');
    }));

  test('does not flatten the list in an error, and is escaped in a command', () => {
    expect(messageText('machines:\n  m1: a\nb')).toBe('machines:\n  m1: a b');
    expect(printedWord('a\u202e')).toBe(String.raw`$'a\342\200\256'`);
  });
});
