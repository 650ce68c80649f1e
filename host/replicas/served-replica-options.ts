/** What a storage host is given to serve one replica. */
import type { ReplicaName } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import type { NamedPlaces } from '../../storage/binding/record/named-instances.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import type { MirrorPolicy } from '../../storage/replication/pair-engine.ts';
import type { ReopenElsewhere } from '../disk-checks/reopen-check.ts';
import type { DigestElsewhere } from '../disk-checks/restart-check.ts';

export interface ServedReplicaOptions {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly stateDir: string;
  readonly replica: ReplicaName;
  /** Its instance where no record names one yet. */
  readonly uris: InstanceUris;
  /** Whether the instance is made where nothing is; never where a record says that it was there. */
  readonly create: boolean;
  /** Its process gives it to the host: it is taken, if nobody has it open. */
  readonly takes?: boolean;
  /** Whose session begins next: its epoch rises while the storage opens. */
  readonly opener?: string;
  /** What was checked of its storage before ({@link Family.checkAhead}). */
  readonly checked?: Map<string, unknown>;
  /** What the records name, where that was read for many replicas; absent: it is read. */
  readonly named?: NamedPlaces;
  /** What is done about a mirror that fails (DUAL-8). */
  readonly policy: MirrorPolicy;
  /** How often a validation reads all of both sides, in seconds; 0: each does. */
  readonly fullValidationEverySeconds: number;
  /** Shows that a mirror restarts; absent where no other process can see the instances. */
  readonly digestElsewhere?: DigestElsewhere;
  /** Shows what a restart would find; absent likewise. */
  readonly reopenElsewhere?: ReopenElsewhere;
  /** For the journal: what serves it. */
  readonly by: string;
  /** Told how long each append took, in milliseconds. */
  readonly appended?: (ms: number) => void;
  readonly log: Log;
}
