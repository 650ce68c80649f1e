/**
 * The search for a node's process takes seconds on a loaded machine with thousands of processes,
 * and a workflow takes a late answer for a missing agent. So a search outlives its question, and
 * serves the following ones. A step that relies on an absence searches again itself (AVAIL-2).
 */
import pTimeout from 'p-timeout';

import { replicaText } from '../../core/ids.ts';
import { hasNoProcess, isLocked, type AbsenceCheck } from './absence.ts';

/** Of the 5 s that a workflow waits for `readMember`. */
const answerMs = 2_500;

/** Twice the longest pause between a workflow's questions. */
const keptMs = 120_000;

interface Search {
  running: Promise<boolean> | null;
  absentUntilMs: number;
}

export class PromptAbsence {
  readonly #searches = new Map<string, Search>();

  /** For one question, whose time begins now. */
  check(withinMs: number = answerMs): AbsenceCheck {
    const untilMs = Date.now() + withinMs;
    return async (context, node) => {
      const key = `${replicaText(node.replica)} ${node.uris.log}`;
      const search = this.#searches.get(key) ?? { running: null, absentUntilMs: 0 };
      this.#searches.set(key, search);
      search.running ??= hasNoProcess(context, node).then((isAbsent) => {
        search.running = null;
        search.absentUntilMs = isAbsent ? Date.now() + keptMs : 0;
        return isAbsent;
      });
      const milliseconds = Math.max(1, untilMs - Date.now());
      const found = await pTimeout(search.running, { milliseconds, fallback: () => null });
      if (found !== null || Date.now() >= search.absentUntilMs) return found === true;
      return !(await isLocked(context, node.uris).catch(() => true));
    };
  }
}
