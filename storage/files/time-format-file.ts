/**
 * Remembers an instance's time format (FAM-15) in a file of its first directory. The file is
 * outside the state, so digests stay the same, and releases that do not know it ignore its name.
 */
import { join } from 'node:path';

import { hasCode } from '../../core/errors.ts';
import { isTimeFormat, type TimeFormat } from '../time-format.ts';
import { readWhole, writeDurably } from './durable-files.ts';
import type { FileLayer } from './file-layer.ts';

export const timeFormatName = 'quorumshift-time-format';

const maxBytes = 4096;

/** Returns null if the file is missing or damaged. Neither may keep a replica from opening. */
export async function readTimeFormat(
  files: FileLayer,
  directory: string,
): Promise<TimeFormat | null> {
  try {
    const bytes = await readWhole(files, join(directory, timeFormatName), maxBytes);
    const text = bytes?.toString('utf8').trim() ?? '';
    return isTimeFormat(text) ? text : null;
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return null;
    throw error;
  }
}

/** Replaces the file atomically. It is durable when this resolves. */
export function writeTimeFormat(
  files: FileLayer,
  directory: string,
  format: TimeFormat,
): Promise<void> {
  return writeDurably(files, join(directory, timeFormatName), Buffer.from(`${format}\n`));
}
