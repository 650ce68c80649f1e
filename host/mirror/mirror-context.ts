/** What the operations on the mirror of one replica share (live-mirror.ts). */
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { GiveWay } from '../../storage/image/rate-limit.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import type { ReopenElsewhere } from '../disk-checks/reopen-check.ts';
import type { DigestElsewhere } from '../disk-checks/restart-check.ts';
import type { SideChecks } from '../disk-checks/side-checks.ts';
import type { MirrorRecord } from './mirror-record.ts';

export interface LiveMirrorOptions {
  readonly families: FamilyRegistry;
  readonly store: RecordStore;
  readonly stateDir: string;
  readonly pair: () => Pair;
  /** Lets bulk work yield to operations that the client is waiting for. */
  readonly giveWay: GiveWay;
  /** Verifies that a mirror can be restarted, before dual write begins. */
  readonly digestElsewhere?: DigestElsewhere | undefined;
  /** Shows what a restart would find of the open sides. */
  readonly reopenElsewhere?: ReopenElsewhere | undefined;
  /** How often a validation reads all of both sides (pair-validation.ts). */
  readonly fullValidationEverySeconds: number;
  /** For the audit log. */
  readonly by: string;
}

export interface MirrorContext extends LiveMirrorOptions {
  readonly records: MirrorRecord;
  readonly checks: SideChecks;
  /** Makes bulk work yield to the client, and end when the replica is closed. */
  readonly stoppable: (options: TransferOptions) => TransferOptions;
  /** See carry-side-files.ts. */
  readonly carry: () => Promise<boolean>;
  /** See freeze-snapshot.ts. */
  readonly freeze: (options?: TransferOptions) => Promise<boolean>;
}
