import { Writable } from 'node:stream';

import { afterEach, expect, test, vi } from 'vitest';

import { Display } from '../../cli/migrate/text/display.ts';
import { currentWait, shellSteps, Wait } from '../../remote/waits.ts';

afterEach(() => void vi.useRealTimers());

test('migrate says what it waits for after 4 s of silence, but not at a prompt or in its rollout', () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const lines: string[] = [];
  const display = new Display(
    new Writable({
      write: (text, _, done) => {
        lines.push(String(text).slice(9, -1));
        done();
      },
    }),
  );
  const linesWithin = (seconds: number): string[] => {
    vi.advanceTimersByTime(seconds * 1000);
    return lines.splice(0);
  };
  let isAsking = false;
  const upload = new Wait(shellSteps.upload, () => {});
  const login = new Wait(
    shellSteps.login,
    () => {},
    () => isAsking,
  );
  display.breakSilence(currentWait);
  expect(linesWithin(9)).toEqual(['waiting for the upload (4 s)', 'waiting for the upload (8 s)']);
  isAsking = true;
  expect(linesWithin(9)).toEqual([]);
  login.end();
  display.show('', []);
  expect(linesWithin(20)).toEqual([]);
  display.end();
  expect(linesWithin(9), 'a wait that is stuck has its own line each minute').toEqual([]);
  upload.progress('1 of 2 MB');
  expect(linesWithin(1)).toEqual(['waiting for the upload (48 s, 1 of 2 MB)']);
  upload.end();
});
