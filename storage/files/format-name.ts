/**
 * Names of file formats. Each file names its own, such as `quorumshift-binding/1`. A later release
 * may write a higher number. Such a file is not damaged, and this release must not repair or
 * replace it.
 */
import { fail } from '../../core/errors.ts';

/** @throws `format.newer` when what `file` holds is a later version of the format `known` */
export function refuseNewerFormat(file: string, content: unknown, known: string): void {
  if (typeof content !== 'object' || content === null || !('format' in content)) return;
  const { format } = content;
  if (typeof format === 'string' && isNewer(format, known)) {
    throw fail('format.newer', { file, known, found: format });
  }
}

/** Whether `format` is a later version of `known`; another format altogether is not. */
function isNewer(format: string, known: string): boolean {
  const [name, version] = parts(format);
  const [knownName, knownVersion] = parts(known);
  return name === knownName && version > knownVersion;
}

function parts(format: string): [name: string, version: number] {
  const match = /^(.+)\/(\d{1,9})$/.exec(format);
  return [match?.[1] ?? format, Number(match?.[2] ?? 0)];
}
