/** `quorumshift downgrade`: prepares Temporal for the previous release. */
import { previousRelease as release } from '../../core/ids.ts';
import { handBack } from '../../worker/control/handover/hand-back.ts';
import { withTemporal, type TemporalOptions } from '../options/temporal-options.ts';
import { print, type OutputFormat } from '../text/output.ts';

export async function downgrade(
  options: TemporalOptions & { readonly output: OutputFormat },
): Promise<void> {
  const schedules = await withTemporal(options, ({ client }) => handBack(client));
  print(options.output, { t: 'downgrade', release, schedules }, () => {
    const named = schedules.length === 0 ? '' : `, and runs ${schedules.toSorted().join(', ')}`;
    return `Release ${release} can start now${named}.`;
  });
}
