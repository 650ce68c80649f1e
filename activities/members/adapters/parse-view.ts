/** Parses a member's response, which is untrusted text of a bounded size. */
import { z } from 'zod';

import type { RaftView } from '../../../core/raft/raft-view.ts';
import { raftViewSchema } from '../../../schemas/raft-view.ts';

/** A view is below 10 kB, but the response may include other status information. */
export const mostAnswerBytes = 256 * 1024;

/** @param pick where in the answer the view is @throws Error saying what is wrong with it */
export function parseView(text: string, pick: (answer: unknown) => unknown): RaftView {
  return checkView(pick(parseJson(text)));
}

/** @throws Error saying what is wrong with it */
export function checkView(view: unknown): RaftView {
  const parsed = raftViewSchema.safeParse(view);
  if (parsed.success) return parsed.data;
  const reason = z.prettifyError(parsed.error).replaceAll('\n', ' ');
  throw new Error(`its response is not a valid member status: ${reason}`);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's error quotes the text, which may hold a secret.
    throw new Error(`its response of ${text.length} characters is not JSON`);
  }
}
