/**
 * The losses that an operator can accept when a disk was lost, wiped or restored during a migration
 * (CUT-12, CUT-13). Source and target are those of the migration's input, also in a rollback.
 */
export const losses = {
  'source-lost':
    'give up the source, and lose any data that only it holds; a rollback copies the target back to the source’s paths',
  'source-behind': 'use the source as it is now, and lose the writes that it is missing',
  'target-lost': 'give up the target, and lose what the node has written to it',
  'target-behind': 'use the target as it is now, and lose the writes that it is missing',
} as const;

export type Loss = keyof typeof losses;

export const sides = ['source', 'target'] as const;

export type Side = (typeof sides)[number];

export function otherSide(side: Side): Side {
  return side === 'source' ? 'target' : 'source';
}

export function sideOf(loss: Loss): Side {
  return loss === 'source-lost' || loss === 'source-behind' ? 'source' : 'target';
}

export const lossNames = Object.keys(losses) as [Loss, ...Loss[]];

/** The choices in the details of `migration.needs-choice`. */
export function choicesIn(details: unknown): Loss[] {
  const hasThem = typeof details === 'object' && details !== null && 'choices' in details;
  const offered = hasThem ? String(details.choices).split(' ') : [];
  return lossNames.filter((loss) => offered.includes(loss));
}

/** @param command how the reader accepts a loss */
export function offerText(choices: readonly Loss[], command: (loss: Loss) => string): string {
  return choices.map((loss) => `${command(loss)} to ${losses[loss]}`).join(', or ');
}
