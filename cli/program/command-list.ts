/** All commands, grouped by task. A command's module is loaded on demand. */
import type { Command } from 'commander';

/**
 * The name, the summary for the overview, and the function that adds the command to the program.
 */
type ListedCommand = readonly [
  name: string,
  summary: string,
  load: () => Promise<{ readonly addCommands: (program: Command) => void }>,
];

const operations = () => import('./operate.ts');
const transfers = () => import('./transfer.ts');
const copies = () => import('./store-copies.ts');
const processes = () => import('./processes.ts');

/** Each heading with its commands, in the order of the help. */
export const commandSections: readonly (readonly [string, readonly ListedCommand[]])[] = [
  [
    'Start here:',
    [
      [
        'inspect',
        'estimate what a compaction frees, or print what storage holds',
        () => import('./inspect.ts'),
      ],
      [
        'migrate',
        'compact or migrate Vault, OpenBao, Consul or Nomad over SSH',
        () => import('./migrate.ts'),
      ],
      ['demo', 'watch and approve a fleet rollout on this machine', () => import('./demo.ts')],
      ['dev', 'run all components on this machine, for trying it out', processes],
    ],
  ],
  [
    'Migrate a replica whose machine has an installed agent:',
    [
      ['plan', 'run every check of a migration; changes nothing', () => import('./plan.ts')],
      ['start', 'migrate a replica', () => import('./start.ts')],
      ['status', 'show the phase, why it waits, and what is safe to do', operations],
      ['rollback', 'return to the source without losing writes', operations],
      ['finalize', 'keep the target; no rollback is possible afterwards', operations],
    ],
  ],
  [
    'Control a migration:',
    [
      ['list', 'list migrations with their phase or outcome', operations],
      ['pause', 'stop before the next step', operations],
      ['resume', 'continue an interrupted or paused run, or retry a failed step', operations],
      ['throttle', 'limit the rate of copies and comparisons', operations],
      ['approve', 'approve the cutover for a proof', operations],
      ['pass-gate', 'let a migration pass a gate from now on', operations],
      ['accept', 'continue although a disk was lost or restored', operations],
      ['abandon', 'end the workflow and leave the machine unchanged', operations],
    ],
  ],
  [
    'Migrate clusters and fleets:',
    [
      [
        'enroll',
        'add a cluster to the fleet over SSH, in one command',
        () => import('./enroll.ts'),
      ],
      ['init', 'write the files for agents that you install by hand', () => import('./init.ts')],
      ['inventory', 'declare and check clusters and machines', () => import('./inventory.ts')],
      ['cluster', 'migrate a Raft group, member by member', () => import('./cluster.ts')],
      ['fleet', 'migrate many clusters, in waves', () => import('./fleet.ts')],
      ['schedule', 'compact or migrate a fleet at set times', () => import('./schedule.ts')],
      ['freeze', 'keep new work from starting, now or on given dates', () => import('./freeze.ts')],
      [
        'apply',
        'declare the inventory, schedules and freezes in one file',
        () => import('./apply.ts'),
      ],
      ['report', 'show what a run that has ended did to each member', () => import('./report.ts')],
    ],
  ],
  [
    'Troubleshoot:',
    [
      ['doctor', 'check server, workers and agents', () => import('./doctor.ts')],
      ['gate', 'ask a gate about a cluster, as a run would', () => import('./gate.ts')],
      ['journal', "show a replica's history from its machine", () => import('./journal.ts')],
      ['audit', 'show who did what through the control plane', () => import('./audit.ts')],
      ['orphans', 'list the interrupted runs, or resume them all', () => import('./orphans.ts')],
      ['repair-record', 'restore a damaged binding record', operations],
      ['adopt', 'accept storage that was repaired by hand', () => import('./adopt.ts')],
      [
        'recover',
        'bring a node back on its own machine while Temporal is down',
        () => import('./recover.ts'),
      ],
    ],
  ],
  [
    'Work on files that no process uses:',
    [
      ['verify', 'compare two instances, or an instance and an image', transfers],
      ['copy', 'copy an instance to any family, and compare both', transfers],
      ['export', 'write an instance to an image file', transfers],
      ['import', 'create an instance from an image file', transfers],
      ['trim', 'free the unused pages of BoltDB files on a full disk', () => import('./trim.ts')],
      ['family', 'list backend families, and test one on a disk', () => import('./family.ts')],
      ['discard', 'remove fences that are no longer needed', () => import('./discard.ts')],
    ],
  ],
  [
    'Run in production:',
    [
      ['setup', 'write and check a configuration and its systemd unit', () => import('./setup.ts')],
      ['setting', "select a server's log store, from a hook", () => import('./setting.ts')],
      ['agent', 'run the agent, which carries out steps on this machine', processes],
      ['control', 'run a control worker, which runs the workflows', processes],
      ['api', 'serve the HTTP API and the web page', () => import('./api.ts')],
      ['token', 'manage API tokens', () => import('./token.ts')],
      ['key', 'manage the keys that sign orders', () => import('./key.ts')],
      ['backup', 'write the control store to a file', copies],
      ['restore', 'fill an empty control store from a backup', copies],
      ['move-store', 'move the control store from SQLite to PostgreSQL', copies],
      ['downgrade', 'prepare going back to the previous release', () => import('./downgrade.ts')],
      ['host', 'run the storage host, for live migrations', () => import('./host.ts')],
      ['replica', 'manage the replicas that the storage host serves', () => import('./replica.ts')],
      [
        'completion',
        'print a completion script for bash, zsh or fish',
        () => import('./completion.ts'),
      ],
    ],
  ],
];
