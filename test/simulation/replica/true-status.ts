/** Checks what the product says of a migration against the machine. */
import type { Side } from '../../../core/migration/losses.ts';
import type { StepResult } from '../../../schemas/binding-record.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import type { Machine } from '../machine/machine.ts';
import type { World } from '../world.ts';

/** A step that reports a copy as deleted has left none of it, on any disk. */
export async function checkResult(
  world: World,
  machine: Pick<Machine, 'disks'>,
  { info }: StepResult,
) {
  const said = [
    ...(info['source'] === 'deleted' ? ['m1-source'] : []),
    ...(info['discarded'] === 'm1-target' ? ['m1-target'] : []),
  ];
  const { disks } = machine;
  for (const tag of said) {
    const left = [...(await disks.content('old')), ...(await disks.content('new'))].find(
      ([path, content]) => content === null && path.includes(`.quorumshift-${tag}`),
    );
    if (left !== undefined) world.violate('the journal is wrong', `${left[0]} is not deleted`);
  }
}

/** An outcome names the storage that the node is configured with. */
export function checkOutcome(
  world: World,
  { node, directories }: Pick<Machine, 'node'> & { readonly directories: Record<Side, string> },
  { outcome }: MigrationStatus,
): void {
  if (outcome !== 'finalized' && outcome !== 'rolled-back') return;
  const wanted = directories[outcome === 'finalized' ? 'target' : 'source'];
  if (node.directory === wanted && (node.runsOn ?? wanted) === wanted) return;
  const actual = node.runsOn ?? node.directory;
  world.violate('the outcome is wrong', `${outcome}, but the node is on ${actual}`);
}
