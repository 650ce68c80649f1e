/**
 * What `enroll` remembers of a cluster between its runs. It is no part of the inventory, so that it
 * changes no pinned configuration, and survives `inventory put`.
 */
export interface EnrollmentRecord {
  /** The id that the cluster has last reported; null if it has never reported one. */
  readonly identity: string | null;
  /** Its machines before the replacement that may be in progress. */
  readonly settled: readonly string[];
  /** Since when it has had more machines than those, with all of them running. */
  readonly grownMs: number | null;
  readonly departed: readonly DepartedMachine[];
}

/** A machine whose server has left the cluster. */
export interface DepartedMachine {
  readonly host: string;
  /** The keys that it had then. A later machine may get its name. */
  readonly keys: readonly string[];
  readonly isReplaced: boolean;
  /** The settled machines, if it had joined them and was not yet one of them. */
  readonly beside?: readonly string[];
}
