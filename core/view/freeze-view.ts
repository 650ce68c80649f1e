/** What the terminal and the web page say about a new freeze. Pure. */
import { freezeText, zonedMomentText, type Freeze } from '../migration/freezes.ts';
import { listText } from '../situation/sentences.ts';
import { oneLine } from '../text/one-line.ts';

interface Created {
  readonly freeze: Freeze;
  readonly effectiveMs: number;
  readonly waitMs: number;
  readonly down: readonly string[] | null;
}

export function createdFreezeTexts(created: Created, zone = 'UTC'): string[] {
  return [
    effectText(created, zone),
    downText(created.down),
    '"migrate" and "recover" do not ask for freezes, and a freeze is no security boundary.',
  ];
}

function effectText({ freeze, effectiveMs, waitMs }: Created, zone: string): string {
  const moment = zonedMomentText(effectiveMs, zone);
  if (freeze.fromMs === effectiveMs) return `It is in effect from ${moment}.`;
  if (waitMs === 0) return 'It is in effect.';
  return `It is not in effect until ${moment}, because a node that has its permission may still be stopped.`;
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
