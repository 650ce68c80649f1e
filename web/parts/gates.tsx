/** The last answer of each gate of a run. */
import type { VNode } from 'preact';

import type { WithGates } from '../../core/gates/gates.ts';
import { answerText, countsText, momentTexts, passText } from '../../core/view/gate-view.ts';
import { now, roughText } from '../clock.ts';
import { Shape } from './mark.tsx';
import { Panel } from './panel.tsx';

const tones = { pass: 'done', fail: 'failed', unknown: 'held' } as const;

export function Gates({ gates = [], passedGates = [] }: WithGates): VNode | null {
  if (gates.length + passedGates.length === 0) return null;
  return (
    <Panel title="Gates">
      <dl class="facts">
        {gates.map((one) => (
          <div key={`${one.moment} ${one.gate}`}>
            <dt>{one.gate}</dt>
            <dd>
              <Shape tone={tones[one.answer]} /> {answerText(one)}
              <div class="soft">
                {momentTexts[one.moment]}, {roughText(now.value - one.atMs)} ago; {countsText(one)}
              </div>
            </dd>
          </div>
        ))}
      </dl>
      {passedGates.map((one) => (
        <p key={one.gate}>{passText(one)}</p>
      ))}
    </Panel>
  );
}
