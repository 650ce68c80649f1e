/** The cases of command-effects.test.ts. The first case of a command has only what it requires. */
import { cp, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';

import { expect } from 'vitest';

import { FreezeClient } from '../../../../client/freezes/freeze-client.ts';
import {
  ScheduleClient,
  type ScheduleReport,
} from '../../../../client/temporal/schedule-client.ts';
import { openControlStore } from '../../../../control/store/control-store.ts';
import { hasCode } from '../../../../core/errors.ts';
import type { ClusterRollout } from '../../../../schemas/cluster-rollout.ts';
import type {
  ClusterStatus,
  FleetStatus,
  MigrationStatus,
} from '../../../../workflows/messages.ts';
import { eventually, statusOf } from '../../support/eventually.ts';
import { advisedForm } from '../../support/advised-resume.ts';
import type { FleetEnvironment } from '../fleet-environment.ts';

type Condition = (fleet: FleetEnvironment) => Promise<boolean>;

interface Case {
  /** Brings about the state that the command needs, from the one that the previous case left. */
  readonly prepare?: (fleet: FleetEnvironment) => Promise<unknown>;
  /** `{root}` is the environment's directory. */
  readonly line: string;
  /** Without the API, the command only edits a file. */
  readonly needsApi?: true;
  /** Returns further arguments, which only the state can give. */
  readonly more?: (fleet: FleetEnvironment) => Promise<string[]>;
  /** Checks the effect in Temporal and on the machines. Must be false before the command. */
  readonly holds: Condition;
}

export const clusters = [
  'r',
  'c1',
  'c2',
  'c3',
  'f1',
  'f2',
  'f3',
  'v',
  's1',
  's2',
  'g1',
  'g2',
  'g3',
];

const replica = { cluster: 'r', member: 'n2' };
const policy = '--policy {root}/policy.yaml';

function unlessAbsent(error: unknown): false {
  const codes = ['migration.not-found', 'rollout.not-found', 'schedule.not-found'] as const;
  if (codes.some((code) => hasCode(error, code))) return false;
  throw error;
}

function ofMigration(holds: (status: MigrationStatus) => boolean): Condition {
  return ({ migrations }) => statusOf(migrations, replica).then(holds, unlessAbsent);
}

function ofCluster(name: string, holds: (status: ClusterStatus) => boolean): Condition {
  return (fleet) => statusOf(fleet.clusters, name).then(holds, unlessAbsent);
}

function ofFleet(name: string, holds: (status: FleetStatus) => boolean): Condition {
  return ({ client }) => statusOf(client, name).then(holds, unlessAbsent);
}

function ofSchedule(holds: (report: ScheduleReport) => boolean | Promise<boolean>): Condition {
  return ({ temporal }) =>
    new ScheduleClient({ client: temporal }).describe('s').then(holds, unlessAbsent);
}

/** A condition on a cluster that the schedule's next run would migrate. */
function ofPinned(
  holds: (rollout: Pick<ClusterRollout, 'cluster' | 'members'>) => boolean,
): Condition {
  return (fleet) =>
    ofSchedule(async ({ snapshot }) => {
      const store = await openControlStore(fleet);
      try {
        return (await store.snapshots.first({ snapshot, limit: 1 })).some(holds);
      } finally {
        await store.close();
      }
    })(fleet);
}

type Holds = (status: MigrationStatus | ClusterStatus | FleetStatus) => boolean;

const waits =
  (kind: string): Holds =>
  ({ waiting }) =>
    waiting?.kind === kind;
const ended =
  (as: string): Holds =>
  ({ outcome }) =>
    outcome === as;

/**
 * Returns the cases for `pause`, `resume` and `throttle`, which all three kinds of run have. The
 * run must be waiting for something else.
 */
function pausesAndThrottles(kind: string, name: string, of: (holds: Holds) => Condition): Case[] {
  return [
    { line: `${kind}pause ${name}`, holds: of(({ paused }) => paused) },
    { line: `${kind}resume ${name}`, holds: of(({ paused }) => !paused) },
    { line: `${kind}throttle ${name} 1MiB`, holds: of((run) => run.bytesPerSecond === 2 ** 20) },
    { line: `${kind}throttle ${name} none`, holds: of((run) => run.bytesPerSecond === null) },
  ];
}

/** Writes `part.json`, an inventory of only these clusters. */
async function writePart(fleet: FleetEnvironment, names: readonly string[]): Promise<void> {
  const whole = JSON.parse(await readFile(fleet.path('inventory.yaml'), 'utf8')) as {
    readonly clusters: object;
  };
  const part = Object.entries(whole.clusters).filter(([name]) => names.includes(name));
  await writeFile(
    fleet.path('part.json'),
    JSON.stringify({ ...whole, clusters: Object.fromEntries(part) }),
  );
}

/** Stores an inventory of these clusters, and writes the policy. */
function declaring(names: readonly string[], settings: Record<string, unknown> = {}) {
  return async (fleet: FleetEnvironment): Promise<void> => {
    await writePart(fleet, names);
    await fleet.cli('inventory', 'put', fleet.path('part.json'), '--remove', '*');
    await fleet.files(settings);
  };
}

function start(from: string, to: string): string {
  const data = 'rocksdb://{root}/data/m1';
  return `start r/n2 --host m1 --source ${data}/${from} --target ${data}/${to}`;
}

const offersLoss = ofMigration(({ actions }) => actions.includes('accept source-lost'));

const migration: Case[] = [
  { line: start('r-n2', 'disk1/r'), holds: ofMigration(waits('finalize')) },
  ...pausesAndThrottles('', 'r/n2', ofMigration),
  { line: 'finalize r/n2 --yes', holds: ofMigration(ended('finalized')) },
  {
    line: `${start('disk1/r', 'disk2/r')} --approval manual`,
    holds: ofMigration(waits('approval')),
  },
  {
    line: 'approve r/n2 --proof',
    more: async ({ migrations }) => [
      (await statusOf(migrations, replica)).view?.proof?.digest ?? '',
    ],
    holds: ofMigration(waits('finalize')),
  },
  {
    prepare: async (fleet) => {
      await rename(fleet.path('data/m1/disk1'), fleet.path('unmounted'));
      await mkdir(fleet.path('data/m1/disk1'));
    },
    line: 'rollback r/n2',
    holds: offersLoss,
  },
  { line: 'rollback r/n2 --cancel', holds: ofMigration(waits('finalize')) },
  { line: 'rollback r/n2', holds: offersLoss },
  { line: 'accept r/n2 source-lost', holds: ofMigration(ended('rolled-back')) },
  { line: start('disk1/r', 'disk3/r'), holds: ofMigration(waits('finalize')) },
  { line: 'abandon r/n2', holds: ofMigration(ended('abandoned')) },
];

/**
 * Returns the condition that the cluster's rollout has ended, and that the machine's record names
 * the source again.
 */
function isOnSource(name: string): Condition {
  const hasEnded = ofCluster(name, ({ outcome }) => outcome !== null);
  return async (fleet) =>
    (await hasEnded(fleet)) && (await fleet.primaries(name)).join() === fleet.sources(name).join();
}

const hasSkipped = ({ members }: ClusterStatus): boolean =>
  members.some(({ member, stage }) => member === 'n2' && stage === 'skipped');

const cluster: Case[] = [
  {
    prepare: declaring(['c1', 'c2', 'c3'], { approval: 'per-cluster' }),
    line: `cluster start c1 ${policy}`,
    holds: ofCluster('c1', waits('approval')),
  },
  ...pausesAndThrottles('cluster ', 'c1', (holds) => ofCluster('c1', holds)),
  { line: 'cluster approve c1', holds: ofCluster('c1', waits('finalize')) },
  { line: 'cluster finalize c1 --yes', holds: ofCluster('c1', ended('finalized')) },
  { line: `cluster start c2 ${policy}`, holds: ofCluster('c2', waits('approval')) },
  { line: 'cluster abandon c2', holds: ofCluster('c2', ended('abandoned')) },
  { line: `cluster start c3 ${policy}`, holds: ofCluster('c3', waits('approval')) },
  {
    line: 'cluster skip c3 n2',
    holds: ofCluster('c3', (run) => hasSkipped(run) && run.outcome !== null),
  },
  {
    prepare: (fleet) => fleet.files({}),
    line: `cluster start c2 ${policy}`,
    holds: ofCluster('c2', waits('finalize')),
  },
  { line: 'cluster rollback c2', holds: isOnSource('c2') },
  { line: `cluster start c3 ${policy}`, holds: ofCluster('c3', waits('finalize')) },
  {
    prepare: (fleet) =>
      fleet.changeViews('c3', { members: ['n1', 'n3'].map((raftId) => ({ raftId, voter: true })) }),
    line: 'cluster skip c3 n2 --departed',
    holds: ofCluster('c3', hasSkipped),
  },
];

const wholeFleet: Case[] = [
  {
    prepare: declaring(['f1', 'f2', 'f3'], { approval: 'per-wave' }),
    line: `fleet start f ${policy}`,
    holds: ofFleet('f', waits('wave-approval')),
  },
  ...pausesAndThrottles('fleet ', 'f', (holds) => ofFleet('f', holds)),
  { line: 'fleet stop f', holds: ofFleet('f', waits('stopped')) },
  {
    line: 'fleet resume f --lift',
    more: async ({ client }) => [(await advisedForm(client, 'f')).lift?.join(',') ?? ''],
    holds: ofFleet('f', waits('wave-approval')),
  },
  { line: 'fleet skip f f3', holds: ofFleet('f', ({ counts }) => counts.skipped === 1) },
  {
    line: 'fleet approve f',
    holds: ofFleet('f', (run) => run.counts.soaking === 2 && waits('finalize')(run)),
  },
  { line: 'fleet finalize f --yes', holds: ofFleet('f', ({ counts }) => counts.finalized === 2) },
  {
    prepare: declaring(['f3']),
    line: `fleet start g ${policy}`,
    holds: ofFleet('g', waits('finalize')),
  },
  { line: 'fleet rollback g', holds: isOnSource('f3') },
  { line: `fleet start h ${policy}`, holds: ofFleet('h', () => true) },
  { line: 'fleet abandon h', holds: ofFleet('h', ended('abandoned')) },
];

const gated = { gates: { beforeMember: ['shut'] }, approval: 'none', finalize: 'per-cluster' };
const ofGated =
  (holds: (status: MigrationStatus) => boolean): Condition =>
  ({ migrations }) =>
    statusOf(migrations, { cluster: 'g3', member: 'n2' }).then(holds, unlessAbsent);

const gates: Case[] = [
  {
    prepare: declaring(['g1'], gated),
    line: `cluster start g1 ${policy}`,
    holds: ofCluster('g1', waits('gate')),
  },
  { line: 'cluster pass-gate g1 shut --reason drill', holds: ofCluster('g1', ended('finalized')) },
  {
    prepare: declaring(['g2'], gated),
    line: `fleet start gated ${policy}`,
    holds: ofCluster('g2', waits('gate')),
  },
  {
    line: 'fleet pass-gate gated shut --reason drill',
    holds: ofFleet('gated', ended('finalized')),
  },
  {
    line: `${start('g3-n2', 'disk1/g3').replace('r/n2', 'g3/n2')} --finalize auto --gate-before shut`,
    holds: ofGated(waits('gate')),
  },
  { line: 'pass-gate g3/n2 shut --reason drill', holds: ofGated(ended('finalized')) },
];

const afterRevert = 'cluster resume v --lift none --allow reverted-machine';

const revertedMachine: Case[] = [
  {
    prepare: async (fleet) => {
      await declaring(['v'], { replica: { probeEverySeconds: 2 } })(fleet);
      for (const disk of ['data', 'state'])
        await cp(fleet.path(disk), fleet.path('snapshot', disk), { recursive: true });
    },
    line: `fleet start w ${policy}`,
    holds: ofFleet('w', waits('finalize')),
  },
  {
    prepare: async (fleet) => {
      await fleet.kill('m1');
      for (const disk of ['data', 'state']) {
        await rm(fleet.path(disk), { recursive: true });
        await rename(fleet.path('snapshot', disk), fleet.path(disk));
      }
      await fleet.run(['m1']);
      await eventually('the revert is noticed', () => ofFleet('w', waits('budget'))(fleet));
      expect(await fleet.cli('fleet', 'status', 'w')).toContain(
        `next     quorumshift ${afterRevert}`,
      );
    },
    line: afterRevert,
    holds: ofFleet('w', waits('finalize')),
  },
  { line: 'fleet finalize w --yes', holds: ofFleet('w', ended('finalized')) },
];

const exists = ofSchedule(() => true);

const schedule: Case[] = [
  {
    prepare: declaring(['s1'], { finalize: 'per-cluster' }),
    line: `schedule create s --fleet nightly --at 2099-01-01T00:00:00Z ${policy}`,
    holds: exists,
  },
  { line: 'schedule pause s', holds: ofSchedule(({ paused }) => paused) },
  { line: 'schedule resume s', holds: ofSchedule(({ paused }) => !paused) },
  {
    prepare: declaring(['s2']),
    line: 'schedule update s',
    holds: ofPinned((one) => one.cluster === 's2'),
  },
  { line: 'schedule update s --note=', holds: ofSchedule(({ note }) => note === '') },
  {
    line: 'schedule update s --follow-inventory',
    holds: ofSchedule((one) => one.followInventory === true),
  },
  {
    prepare: (fleet) => writePart(fleet, ['s1']),
    line: 'inventory put {root}/part.json --remove s2',
    holds: ofPinned((one) => one.cluster === 's1'),
  },
  { line: 'schedule trigger s', holds: ofFleet('nightly', ended('finalized')) },
  {
    line: 'inventory update',
    needsApi: true,
    holds: ofPinned(({ members }) => members.every(({ source }) => source.log.endsWith('-new'))),
  },
  { line: 'schedule delete s', holds: async (fleet) => !(await exists(fleet)) },
];

async function openFreezes({ controlDir }: FleetEnvironment): Promise<string[]> {
  return (await new FreezeClient({ store: { controlDir } }).list()).map(({ id }) => id);
}

const freeze: readonly Case[] = [
  {
    line: 'freeze create --all --reason drill --no-wait',
    holds: async (fleet) => (await openFreezes(fleet)).length === 1,
  },
  {
    line: 'freeze lift',
    more: openFreezes,
    holds: async (fleet) => (await openFreezes(fleet)).length === 0,
  },
  {
    prepare: (fleet) =>
      writeFile(fleet.path('fleet.yaml'), 'freezes: { sale: { reason: a sale } }'),
    line: 'apply {root}/fleet.yaml --no-wait',
    needsApi: true,
    holds: async (fleet) => (await openFreezes(fleet)).length === 1,
  },
];

export const journeys: Readonly<Record<string, readonly Case[]>> = {
  // This journey comes first, because it reverts the machine that all journeys share.
  'a reverted machine': revertedMachine,
  'a schedule': schedule,
  'a migration': migration,
  'a cluster': cluster,
  'a fleet': wholeFleet,
  'a gate': gates,
  'a freeze': freeze,
};
