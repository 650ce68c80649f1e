/** The rollout's place in its fleet: to whom it reports, and whether it has a slot. */
import type { SentClusterReport } from '../../messages.ts';

export class FleetLink {
  /** The fleet's workflow id; null if there is none. */
  coordinator: string | null;
  /** Raised whenever the fleet is to get a report, even of an unchanged state. */
  asked = 0;
  /** The number of the last report. */
  reports: number;
  /** The slot that the fleet's last order named, identified by the time at which it was given. */
  slotMs = 0;
  /** The last report was of a failure, so the fleet has given this slot away. */
  lostSlotMs?: number | undefined;
  /** No member stops until the fleet has a slot: for the second step, or after a restart. */
  needsSlot = false;
  /** The fleet has ended or skipped the cluster, so it no longer notifies for it. */
  isUnfollowed = false;
  /** The members are no longer those of the fleet's pinned configuration. */
  isAmended = false;

  constructor(coordinator: string | null, nowMs: number) {
    this.coordinator = coordinator;
    // Starting at the time keeps report numbers above those of all previous workflows with this id.
    this.reports = nowMs;
  }
}

type Whole = { readonly fleet: FleetLink };

export function joinFleet({ fleet }: Whole, coordinator: string | null): void {
  fleet.coordinator = coordinator;
  fleet.isUnfollowed = false;
  fleet.asked += 1;
}

/**
 * Notes that the fleet no longer follows the cluster. The cluster stays in its fleet, but an
 * operator must now give it the slots and approvals that the fleet gave.
 */
export function noteUnfollowed({ fleet }: Whole): void {
  fleet.isUnfollowed = true;
}

/** @param slotMs the slot of the order that the report answers */
export function oweReport({ fleet }: Whole, slotMs: number = fleet.slotMs): void {
  fleet.slotMs = slotMs;
  fleet.asked += 1;
}

export function noteReported({ fleet }: Whole, report: SentClusterReport): void {
  const hasFailed = report.stage === 'failed' || report.waiting?.kind === 'failed';
  fleet.reports = report.seq;
  fleet.lostSlotMs = hasFailed ? report.slotMs : undefined;
}

export function requireSlot({ fleet }: Whole): void {
  fleet.needsSlot = true;
}

export function grantSlot({ fleet }: Whole): void {
  fleet.needsSlot = false;
}

export function noteAmended({ fleet }: Whole): void {
  fleet.isAmended = true;
}
