/**
 * A test that waits for ever is ended, and named, by vitest's time-outs. One that blocks its
 * process is not, and would hold the run up without a word. So each test process notes which test
 * it runs, and by a timer that it still answers (running-test.ts). One that no longer answers is
 * named and killed, and the run goes on. One that dies by itself is named too, with its signal:
 * vitest says neither.
 *
 * A note's name alone is no reason to kill: once its process has ended, that id may belong to a
 * thread of another test process, and a signal to a thread's id ends the whole process.
 */
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface HungTests {
  /** Of the notes: a file for each process, named by its id. */
  readonly directory: string;
  /** Kills the children of this process that have not answered for so long. */
  end(blockedMs: number): void;
  close(): Promise<void>;
}

/** Watches the children that this process starts from now on. */
export async function makeHungTests(report: (lost: string) => void): Promise<HungTests> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-running-'));
  const children = new Set<ChildProcess>();
  const watch = (message: unknown) => {
    const child = (message as { readonly process: ChildProcess }).process;
    children.add(child);
    child.once('exit', (code, signal) => {
      children.delete(child);
      const note = noteOf(directory, child);
      if (note === null) return;
      rmSync(note.path, { force: true });
      if (!child.killed) report(`its process ended by ${signal ?? `exit ${code}`}: ${note.test}`);
    });
  };
  subscribe('child_process', watch);
  return {
    directory,
    end(blockedMs) {
      for (const child of children) {
        const note = noteOf(directory, child);
        if (note === null || note.silentMs < blockedMs) continue;
        child.kill('SIGKILL');
        report(`hung, and killed after ${blockedMs / 1000} s without a sign of life: ${note.test}`);
      }
    },
    close() {
      unsubscribe('child_process', watch);
      return rm(directory, { recursive: true, force: true });
    },
  };
}

interface Note {
  readonly path: string;
  readonly test: string;
  readonly silentMs: number;
}

/**
 * Reads which test a child runs, and how long it has been silent. Returns null for a child that
 * runs no tests.
 */
function noteOf(directory: string, { pid }: ChildProcess): Note | null {
  const path = join(directory, `${pid}`);
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return null;
  return { path, test: readFileSync(path, 'utf8'), silentMs: Date.now() - found.mtimeMs };
}
