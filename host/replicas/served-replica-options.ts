/** The options with which a storage host serves one replica. */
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
  /** Whether a missing instance is created. It never is if a record says that it existed. */
  readonly create: boolean;
  /** Its process hands it over to the storage host, which takes it if no process has it open. */
  readonly takes?: boolean;
  /** The client whose session begins next. Its epoch is raised while the storage opens. */
  readonly opener?: string;
  /** What was checked of its storage before ({@link Family.checkAhead}). */
  readonly checked?: Map<string, unknown>;
  /**
   * The paths that the records name, if already read for many replicas. If absent, they are read.
   */
  readonly named?: NamedPlaces;
  /** The policy for a mirror that fails (DUAL-8). */
  readonly policy: MirrorPolicy;
  /** How often a validation reads all of both sides, in seconds. With 0, every one does. */
  readonly fullValidationEverySeconds: number;
  /**
   * Verifies that a mirror can be restarted; absent where no other process can see the instances.
   */
  readonly digestElsewhere?: DigestElsewhere;
  /** Shows what a restart would find; absent likewise. */
  readonly reopenElsewhere?: ReopenElsewhere;
  /** For the journal: what serves it. */
  readonly by: string;
  /** Receives how long each append took, in milliseconds. */
  readonly appended?: (ms: number) => void;
  readonly log: Log;
}
