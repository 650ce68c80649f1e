/** A migration's throttle, its overrides and its local pause. control.ts tells the machine. */
import type { LocalPause, MachineNotes } from '../../../core/migration/machine-notes.ts';
import { addOverrides, type Override, type SiteTerms } from '../../../core/migration/overrides.ts';
import type { MigrateReplicaRequest } from '../../messages.ts';

export class Controls {
  /** The ids of the rollout's holds that do not delay this migration (decisions.ts). */
  passed: readonly string[] = [];
  /** The pause on its machine, and when it was first and last seen (local-pause.ts). */
  localPause?: { readonly pause: LocalPause; readonly sinceMs: number; readonly readMs: number };
  bytesPerSecond: number | null;
  /** Counts the changes of its holds and its throttle, so that the machine is sent the newest. */
  version = 0;
  /** Until this workflow knows the throttle itself, that of the machine applies. */
  isLimitKnown = false;
  /** This workflow has received a throttle, which is newer than a stored one. */
  isThrottled = false;
  /** Counts the resumes. A step that fails after one is tried again. */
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

/** Takes the throttle that the machine has, unless this workflow knows one. */
export function restoreLimit({ controls }: Whole, limit: number | null): void {
  if (!controls.isLimitKnown) controls.bytesPerSecond = limit;
  controls.isLimitKnown = true;
}

/** @param isStored it is that of an earlier workflow */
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

/** Takes the local pause, or its end, from an answer of the machine. */
export function noteLocalPause({ controls }: Whole, { localPause }: MachineNotes): void {
  const { sinceMs = Date.now() } = controls.localPause ?? {};
  if (localPause === undefined) delete controls.localPause;
  else controls.localPause = { pause: localPause, sinceMs, readMs: Date.now() };
}
