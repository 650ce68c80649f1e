/** `quorumshift trim`: frees the unused pages of a stopped server's BoltDB files. */
import { resolve } from 'node:path';

import { fail } from '../../core/errors.ts';
import { leastFreeBytes } from '../../core/migration/space-budget.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { diskSpace, nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { freedBytes, trimmingOf } from '../../storage/trimming.ts';
import { print, type OutputFormat } from '../text/output.ts';

export async function trim(
  given: string,
  options: { readonly output: OutputFormat },
): Promise<void> {
  if (given === '') throw fail('usage.invalid', { reason: 'the name of the directory is empty' });
  const directory = resolve(given);
  const trimming = trimmingOf(defaultFamilies());
  const { files, warnings } = await trimming.trimDirectory(nodeFileLayer, directory);
  const { freeBytes } = await diskSpace(files[0]?.path ?? directory);
  const sizes = { freedBytes: freedBytes(files), freeBytes };
  const isFull = freeBytes < leastFreeBytes;
  const usage =
    (isFull && (await trimming.describeUsage?.(nodeFileLayer, directory).catch(() => []))) || [];
  const lines = [
    ...files.map(
      ({ path, bytesBefore, bytesAfter }) =>
        `${path}: ${bytesText(bytesBefore)} before, ${bytesText(bytesAfter)} now`,
    ),
    ...files.flatMap(({ note }) => (note === undefined ? [] : `warning: ${note}`)),
    ...warnings.map((warning) => `warning: an old copy was skipped: ${warning}`),
    `The files take ${bytesText(sizes.freedBytes)} less, and the disk has ${bytesText(freeBytes)} free.`,
    ...(usage.length > 0 ? ['The disk is still nearly full. The server has:'] : []),
    ...usage.map((part) => `- ${part}`),
  ];
  print(options.output, { t: 'trimmed', directory, files, warnings, usage, ...sizes }, () =>
    lines.map(oneLine).join('\n'),
  );
}
