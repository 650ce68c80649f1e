/** The notice about a queued pause or stop. It stays until that decision is in effect or lifted. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

import { queuedState, stands } from '../../core/view/pending-request.ts';
import type { Refusal } from '../api.ts';
import { Refused } from '../parts/refused.tsx';
import type { ActionContext } from './definitions.ts';

interface NoticeOptions {
  readonly refusal: Refusal;
  readonly context: ActionContext;
  readonly settled: () => void;
}

export function QueuedNotice({ refusal, context, settled }: NoticeOptions): VNode | null {
  const { code, details = {} } = refusal.problem ?? {};
  const { decision: id = '', action = '', commands = '' } = details;
  const seen = useRef('');
  if (stands(id, context)) seen.current = id;
  const hold = { id, isOnMachines: code === 'hold.kept', wasSeen: seen.current === id };
  const state = queuedState(hold, context);
  useEffect(() => void (state === 'settled' && settled()), [state]);
  if (state === 'settled') return null;
  if (state === 'queued') return <Refused refusal={refusal} />;
  return (
    <p class="callout tone-held" role="alert">
      The run has taken the {action}, and passes it on to its machines. To be sure that a stopped
      node stays down, run {commands}.
    </p>
  );
}
