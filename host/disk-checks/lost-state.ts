/**
 * Distinguishes the errors of an instance that has lost state from those of a busy or failing
 * machine.
 */
import { hasCode } from '../../core/errors.ts';
import { systemFailure } from '../../storage/files/system-errors.ts';

const losses = [
  'replica.storage-lost',
  'instance.missing',
  'instance.unknown-layout',
  'data.corrupt',
  'snapshot.file-missing',
  'state.unsound',
  'pair.below-watermark',
] as const;

export function isLoss(error: unknown): boolean {
  return losses.some((code) => hasCode(error, code));
}

/** Whether a read failed because of the instance or its disk. */
export function isUnreadable(error: unknown): boolean {
  return isLoss(error) || hasCode(systemFailure(error) ?? error, 'io.failed');
}
