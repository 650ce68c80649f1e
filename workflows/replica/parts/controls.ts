/**
 * A migration's throttle, its overrides and its local pause. control.ts sends the throttle and the
 * holds to the machine.
 */
import type { LocalPause, MachineNotes } from '../../../core/migration/machine-notes.ts';
import { addOverrides, type Override, type SiteTerms } from '../../../core/migration/overrides.ts';
import type { MigrateReplicaRequest } from '../../messages.ts';

export class Controls {
  /** The ids of the rollout's holds that do not delay this migration (decisions.ts). */
  passed: readonly string[] = [];
  /** The local pause on the machine, and when it was first and last seen (local-pause.ts). */
  localPause?: { readonly pause: LocalPause; readonly sinceMs: number; readonly readMs: number };
  bytesPerSecond: number | null;
  /**
   * Counts the changes of the holds and the throttle, so that the machine is sent the newest
   * values.
   */
  version = 0;
  /** Whether this workflow knows the throttle. Until it does, the machine's throttle applies. */
  isLimitKnown = false;
  /** This workflow has received a throttle, which is newer than a stored one. */
  isThrottled = false;
  /** The number of resumes. A step that fails is retried if a resume arrived while it ran. */
  resumes = 0;
  site: SiteTerms;

  constructor(request: MigrateReplicaRequest) {
    this.bytesPerSecond = request.input.policy.bytesPerSecond;
    this.site = addOverrides(request);
  }
}

interface Whole {
  readonly controls: Controls;
}

export function passHolds({ controls }: Whole, ids: readonly string[]): void {
  const added = ids.filter((id) => !controls.passed.includes(id));
  controls.passed = [...controls.passed, ...added];
  controls.version += added.length;
}

export function countResume({ controls }: Whole): void {
  controls.resumes += 1;
}

/** Adopts the machine's throttle, unless this workflow already knows the throttle. */
export function restoreLimit({ controls }: Whole, limit: number | null): void {
  if (!controls.isLimitKnown) controls.bytesPerSecond = limit;
  controls.isLimitKnown = true;
}

/** @param isStored the limit comes from an earlier workflow */
export function throttleTo({ controls }: Whole, limit: number | null, isStored = false): void {
  if (isStored && controls.isThrottled) return;
  controls.bytesPerSecond = limit;
  controls.isThrottled = controls.isLimitKnown = true;
  controls.version += 1;
}

export function sendControlAgain({ controls }: Whole): void {
  controls.version += 1;
}

export function allowOverrides({ controls }: Whole, names?: readonly Override[]): void {
  controls.site = addOverrides(controls, names);
}

/**
 * Updates the local pause from an answer of the machine, which may also show that the pause has
 * ended.
 */
export function noteLocalPause({ controls }: Whole, { localPause }: MachineNotes): void {
  const { sinceMs = Date.now() } = controls.localPause ?? {};
  if (localPause === undefined) delete controls.localPause;
  else controls.localPause = { pause: localPause, sinceMs, readMs: Date.now() };
}
