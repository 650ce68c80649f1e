/**
 * Tells an operator the state of a replica, also after an interrupted live migration, and which
 * commands may come next.
 */
import { hasCode, QuorumshiftError } from '../../core/errors.ts';
import { slowMirrorRemedy } from '../../core/migration/live-remedies.ts';
import { deleteCommand } from '../../core/raft/departure.ts';
import {
  parkedByRollback,
  type BindingRecord,
  type InstanceRef,
} from '../../schemas/binding-record.ts';
import { isOutOfSpace } from '../../storage/files/system-errors.ts';
import { isLoss } from '../disk-checks/lost-state.ts';
import type { NewerSide } from '../mirror/newer-side.ts';

export interface Advised {
  /** `<cluster>/<member>` */
  readonly name: string;
  /** Null where there is none, or it cannot be read. */
  readonly record: BindingRecord | null;
  /** Why it is not served; null when it is. */
  readonly refusal: Error | null;
  /** Whether a cutover could rest on the last proof. */
  readonly holdsProof: boolean;
  /** Describes what its primary has lost while being served. */
  readonly loss?: string | null;
  /** Describes the loss of the files of its primary's snapshot. */
  readonly lostSnapshot?: string | null;
  /** Describes a mirror that delays the appends. */
  readonly slowMirror?: string | undefined;
  /** The failure after which it takes no writes, although it is served. */
  readonly failure?: Error | null;
  /** Whether its process has begun a deletion, and has not finished it. */
  readonly hasTombstone?: boolean;
  /** Whether its process wanted to delete it during a migration. */
  readonly isUnwanted?: boolean;
  /** Of a refused pair, if both sides could be read. */
  readonly newer?: NewerSide | undefined;
}

export interface Advice {
  /** Its state, and what is safe. */
  readonly situation: string;
  /** Commands, the likeliest first. */
  readonly next: string[];
  /** What should wake somebody up. */
  readonly alarms: string[];
}

export function adviceFor(advised: Advised): Advice {
  const advice = adviceOnState(advised);
  const { name, record, slowMirror } = advised;
  if (slowMirror === undefined || !record?.mirror) return advice;
  const { wasPrimary } = record.mirror;
  const remedy = slowMirrorRemedy(name, { wasPrimary, isByHand: record.migration === null });
  return { ...advice, situation: `${advice.situation} Warning: ${slowMirror} (${remedy}).` };
}

function adviceOnState(advised: Advised): Advice {
  const { record, refusal } = advised;
  const alarms = alarmsOf(advised);
  if (advised.hasTombstone === true) return halfDeleted(advised);
  if (advised.isUnwanted === true) return { ...unwanted(advised), alarms };
  if (hasCode(refusal, 'replica.with-process') && hasCode(refusal.cause, 'replica.storage-lost'))
    return refusedStart(refusal.cause);
  const failure = refusal ?? advised.failure;
  if (record && failure && isOutOfSpace(failure))
    return { ...diskFull(advised, record, failure), alarms };
  if (refusal !== null) return { ...refusedAdvice(advised, refusal), alarms };
  if (advised.loss) return { ...damaged(advised), alarms };
  if (advised.lostSnapshot) return { ...withoutSnapshot(advised), alarms };
  if (record?.migration) return { ...owned(advised, record.migration), alarms };
  if (record?.mirror) return { ...mirrored(advised, record.mirror), alarms };
  if (record?.former) return { ...left(advised, record.former), alarms };
  const situation = 'Its primary alone holds its state.';
  return { situation, next: [command(advised, 'mirror', '<uri>')], alarms };
}

type Told = Omit<Advice, 'alarms'>;

/** Lists the alarms about the replica's two sides. */
export function alarmsOf({
  record,
  loss,
  lostSnapshot,
}: Pick<Advised, 'record' | 'loss' | 'lostSnapshot'>): string[] {
  const former = record?.former;
  // Earlier releases refuse a record with other alarms than their own, so this one is derived.
  const detached = former?.wasPrimary === true ? 'rollback target lost' : 'mirror detached';
  const hasFailed = former?.next === 'keep' && former.why !== parkedByRollback;
  const name = former?.alarm ?? (hasFailed ? detached : null);
  return [
    ...(loss ? [`primary damaged: ${loss}`] : []),
    ...(lostSnapshot && !loss ? [`snapshot lost: ${lostSnapshot}`] : []),
    ...(former && name ? [`${name}: ${former.ref.uris.log}: ${former.why}`] : []),
  ];
}

function command({ name }: Advised, verb: string, rest = ''): string {
  return `quorumshift replica ${verb} ${name} ${rest}`.trimEnd();
}

function halfDeleted(advised: Advised): Advice {
  return {
    situation: 'Its process has begun to delete it. If that was interrupted, delete it again.',
    next: [command(advised, 'delete', '--reason "…"')],
    alarms: ['deletion unfinished: its node cannot start'],
  };
}

function unwanted({ name }: Advised): Told {
  return {
    situation: 'Its service deleted it during a migration, so its copies were kept.',
    next: [deleteCommand(name)],
  };
}

function refusedStart({ details, definition }: QuorumshiftError): Advice {
  return {
    situation: `The last start of its node was refused. ${definition.remedy}`,
    next: [],
    alarms: [`storage missing: ${details['actual']}`],
  };
}

function diskFull(advised: Advised, { mirror, migration }: BindingRecord, failure: Error): Told {
  const situation = `It takes no writes, because a disk is full: ${failure.message}. Free some space, and restart the storage host if writes do not resume.`;
  if (mirror?.stage !== 'dual' || hasCode(failure, 'pair.mirror-failed'))
    return { situation, next: [] };
  const canRollBack =
    mirror.wasPrimary && migration?.rollback === null && migration.phase !== 'finalize';
  return {
    situation: `${situation} If only the primary's disk is full, you can continue on ${mirror.ref.uris.log}, which received every write.`,
    next: [
      canRollBack
        ? `quorumshift rollback ${advised.name}`
        : command(advised, 'promote', '--reason "…"'),
    ],
  };
}

const withoutMirror =
  'Mount or restore its disk and restart the storage host. If the state is permanently lost, remove the node from its Raft group; "replica delete" then lets it start empty.';

function damaged(advised: Advised, found = 'Its primary is missing or damaged on disk.'): Told {
  const { name, record } = advised;
  if (record?.mirror?.stage !== 'dual') return { situation: `${found} ${withoutMirror}`, next: [] };
  const promote = command(advised, 'promote', '--reason "…"');
  return {
    situation: `${found} Repair it and restart the storage host, or continue from ${record.mirror.ref.uris.log} alone, which received every write.`,
    // A waiting migration detects the promotion only then.
    next:
      record.migration === null ? [promote] : [promote, `quorumshift resume ${name} --lift none`],
  };
}

function withoutSnapshot(advised: Advised): Told {
  const found =
    'Its snapshot is missing on disk, so its node could not start again. Do not stop the node, but make it take a new snapshot, which repairs this. The following applies only if the node is down or its disk is lost.';
  return damaged(advised, found);
}

/**
 * Advises on a replica that a migration owns. Its migration has to be steered, not the storage
 * host. `--local` works without Temporal too.
 */
function owned({ name }: Advised, { id, phase }: NonNullable<BindingRecord['migration']>): Told {
  return {
    situation: `Migration ${id} owns it, in phase ${phase}. The storage host accepts only that migration's steps.`,
    next: [`quorumshift status ${name}`, `quorumshift status --local ${name}`],
  };
}

function mirrored(advised: Advised, mirror: NonNullable<BindingRecord['mirror']>): Told {
  const at = mirror.ref.uris.log;
  const drop = command(advised, 'drop');
  const prove = command(advised, 'prove');
  const cutover = command(advised, 'cutover');
  if (mirror.stage === 'bootstrapping') {
    return {
      situation: `Only the primary is valid. The copy at ${at} is not complete; "mirror" continues it.`,
      next: [command(advised, 'mirror', shortForm(mirror.ref)), drop],
    };
  }
  if (!mirror.wasPrimary) {
    return advised.holdsProof
      ? {
          situation: `Both sides hold everything, and were proven equal. ${at} can become the primary.`,
          next: [cutover, drop],
        }
      : {
          situation: `Both sides hold everything. ${at} is not proven yet, or the proof is too old.`,
          next: [prove, drop],
        };
  }
  const finalize = command(advised, 'finalize');
  return {
    situation: `It was cut over. ${at} holds everything too, so a rollback loses nothing.`,
    next: advised.holdsProof ? [finalize, cutover] : [finalize, prove],
  };
}

function left(advised: Advised, former: NonNullable<BindingRecord['former']>): Told {
  const at = former.ref.uris.log;
  if (former.next !== 'keep') {
    return {
      situation: `Only the primary is valid. ${at} is being moved aside or deleted.`,
      next: [command(advised, former.wasPrimary ? 'finalize' : 'drop')],
    };
  }
  return {
    situation: `Only the primary is valid. ${at} was detached and is out of date: ${former.why}. Delete it, then create a new mirror.`,
    next: [command(advised, 'drop'), command(advised, 'mirror', '<uri>')],
  };
}

/** Whether the refusal may concern one side of a pair, and not the replica as a whole. */
export function advisesPromotion(refusal: Error): boolean {
  const elsewhere = [
    'instance.locked',
    'record.stamp-newer',
    'replica.opening',
    'family.missing',
    'replica.with-process',
  ];
  return refusal instanceof QuorumshiftError && !elsewhere.includes(refusal.code);
}

function refusedAdvice(advised: Advised, refusal: Error): Told {
  const { record } = advised;
  if (hasCode(refusal, 'replica.with-process')) {
    const next = [command(advised, 'mirror', '<uri>')];
    return {
      situation: `This is normal: ${refusal.details['actual']}. The storage host does not watch its storage meanwhile.`,
      next,
    };
  }
  const remedy = refusal instanceof QuorumshiftError ? refusal.definition.remedy : '';
  const reopen = hasCode(refusal, 'instance.locked') ? ' Then restart the storage host.' : '';
  const told = { situation: `It is not served. ${remedy}${reopen}`.trimEnd(), next: [] };
  if (record === null || !(refusal instanceof QuorumshiftError)) return told;
  const { mirror, migration } = record;
  const isOurs = migration === null || migration.mode !== 'stopped';
  if (mirror?.stage !== 'dual' && isOurs && isLoss(refusal) && refusal.code !== 'state.unsound') {
    return {
      situation: `It is not served: its state is missing or damaged. ${withoutMirror}`,
      next: [],
    };
  }
  if (mirror?.stage !== 'dual' || !isOurs || !advisesPromotion(refusal)) return told;
  const [primary, second] = [record.primary.uris.log, mirror.ref.uris.log];
  const promote = (side: string) =>
    command(advised, 'promote', `--reason "…"${side === 'primary' ? ' --side primary' : ''}`);
  const { newer } = advised;
  if (refusal.code === 'pair.diverged' && newer !== undefined) {
    return {
      situation: `It is not served, and nothing was undone: ${newer.states}. Continue from the newer ${newer.side === 'primary' ? primary : second} alone.`,
      next: [promote(newer.side)],
    };
  }
  if (refusal.code === 'pair.diverged') {
    return {
      situation: `It is not served, and nothing was undone: ${primary} and ${second} differ. Compare them, then continue from the correct one alone.`,
      next: [
        `quorumshift verify ${shortForm(record.primary)} ${shortForm(mirror.ref)}`,
        promote('mirror'),
        promote('primary'),
      ],
    };
  }
  const isMirror = concerns(refusal, mirror.ref);
  const [bad, good] = isMirror ? [second, primary] : [primary, second];
  if (newer?.side === (isMirror ? 'mirror' : 'primary')) {
    return {
      situation: `It is not served, and nothing was undone: ${bad} is not usable, but it is the newer side: ${newer.states}. Repair it and restart the storage host, or replace the member. Promoting ${good} needs "--accept-loss".`,
      next: [],
    };
  }
  return {
    situation: `It is not served, and nothing was undone: ${bad} is not usable. Repair it and restart the storage host, or continue from ${good} alone, which received every write.`,
    next: [promote(isMirror ? 'primary' : 'mirror')],
  };
}

/** Whether the refusal names a path of this instance. */
function concerns(refusal: QuorumshiftError, ref: InstanceRef): boolean {
  const path = shortForm(ref).replace(/^[a-z-]+:\/\//, '');
  return Object.values(refusal.details).some((text) =>
    [' ', '"', '/'].some((end) => `${text} `.includes(`${path}${end}`)),
  );
}

/** The short URI that commands accept, if the three URIs have one; otherwise the log's URI. */
function shortForm({ uris: { log, meta } }: InstanceRef): string {
  const base = log.replace(/\/log$/, '');
  return meta === `${base}/raft_meta` ? base : log;
}
