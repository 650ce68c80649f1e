/** What the terminal and the web page say about a new freeze. Pure. */
import { freezeText, zonedMomentText, type Freeze } from '../migration/freezes.ts';
import { listText } from '../situation/sentences.ts';
import { oneLine } from '../text/one-line.ts';

interface Created {
  readonly freeze: Freeze;
  readonly effectiveMs: number;
  readonly down: readonly string[] | null;
}

export function createdFreezeTexts({ freeze, effectiveMs, down }: Created, zone = 'UTC'): string[] {
  const moment = zonedMomentText(effectiveMs, zone);
  return [
    freeze.fromMs === effectiveMs
      ? `It is in effect from ${moment}.`
      : `It is in effect by ${moment}. Until then, a node that has its permission may still be stopped.`,
    downText(down),
    '"migrate" and "recover" do not ask for freezes, and a freeze is no security boundary.',
  ];
}

function downText(down: Created['down']): string {
  if (down === null) return 'It is not known which nodes are down now.';
  if (down.length === 0) return 'No node was found down now.';
  return `Down now: ${listText(down)}. A freeze does not keep a node down.`;
}

/** Names the clusters that a new inventory takes out of a freeze. */
export function unfrozenText(left: {
  readonly freeze: Freeze;
  readonly clusters: readonly string[];
}): string {
  return `${left.clusters.join(', ')}, although ${oneLine(freezeText(left.freeze))}`;
}
