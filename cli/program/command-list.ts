/** Every command, by what one wants to do; a command's module is loaded where it is asked for. */
import type { Command } from 'commander';

/** Its name; what the overview says of it, its own help says more; what adds it to the program. */
type ListedCommand = readonly [
  name: string,
  summary: string,
  load: () => Promise<{ readonly addCommands: (program: Command) => void }>,
];

const operations = () => import('./operate.ts');
const transfers = () => import('./transfer.ts');
const processes = () => import('./processes.ts');

/** What a command is called too; its own declaration says so again. */
export const otherNames: Readonly<Record<string, string>> = { finalize: 'complete' };

/** Each heading with its commands, in the order of the help. */
export const commandSections: readonly (readonly [string, readonly ListedCommand[]])[] = [
  [
    'A first migration:',
    [
      ['dev', 'run everything it needs on this machine, to try it', processes],
      ['plan', 'check everything that a start needs; changes nothing', () => import('./plan.ts')],
      ['start', 'migrate a replica', () => import('./start.ts')],
      ['status', 'show the step, why it waits, and what is safe to do', operations],
      ['rollback', 'go back to the source; loses nothing', operations],
      ['complete', 'finalize: move the source aside; ends rollback', operations],
    ],
  ],
  [
    'Steer a migration:',
    [
      ['list', 'all migrations, newest first', operations],
      ['pause', 'stop before the next step', operations],
      ['resume', 'end a pause, or try again what waits for you', operations],
      ['throttle', 'limit copies and comparisons', operations],
      ['approve', 'approve the cutover on its proof', operations],
      ['accept', 'continue although a disk was lost or restored', operations],
      ['abandon', 'end the workflow; leave the machine as it is', operations],
    ],
  ],
  [
    'Migrate clusters and fleets:',
    [
      ['inventory', 'declare and check clusters and machines', () => import('./inventory.ts')],
      ['cluster', 'migrate a Raft group, member by member', () => import('./cluster.ts')],
      ['fleet', 'migrate many clusters, in waves', () => import('./fleet.ts')],
      ['schedule', 'migrate a fleet at set times', () => import('./schedule.ts')],
    ],
  ],
  [
    'Find out what is wrong:',
    [
      ['doctor', 'check server, workers and agents', () => import('./doctor.ts')],
      ['journal', "a replica's history, from its machine", () => import('./journal.ts')],
      ['audit', 'who did what through the control plane', () => import('./audit.ts')],
      ['repair-record', 'restore a damaged binding record', operations],
      ['recover', 'finish what a migration left, without Temporal', () => import('./recover.ts')],
    ],
  ],
  [
    'Work on files that no process uses:',
    [
      ['inspect', 'print what an instance holds', () => import('./inspect.ts')],
      ['verify', 'compare two instances, or an instance and an image', transfers],
      ['copy', 'copy an instance to any family, and compare both', transfers],
      ['export', 'write an instance to an image file', transfers],
      ['import', 'make an instance from an image file', transfers],
      ['discard', 'remove fences that nothing needs any more', () => import('./discard.ts')],
    ],
  ],
  [
    'Run it in production:',
    [
      ['agent', "carries out the steps on the replica's machine", processes],
      ['control', 'the control worker: runs the workflows', processes],
      ['api', 'the HTTP API', () => import('./api.ts')],
      ['token', 'who may use the API', () => import('./token.ts')],
      ['host', 'the storage host: migrates replicas while they run', () => import('./host.ts')],
      ['replica', 'replicas that the storage host serves', () => import('./replica.ts')],
      ['completion', 'for bash, zsh and fish', () => import('./completion.ts')],
    ],
  ],
];
