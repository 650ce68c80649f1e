/**
 * Runs as root from memory, on a machine whose disk has no room for the agent (SPACE-7). It can
 * only examine, trim and start the server, so no migration keeps its state in memory.
 */
import { Peer } from '../peer.ts';
import { fullDiskCalls } from './full-disk.ts';

const operator = new Peer(process.stdin, process.stdout, {
  claim: async () => null,
  ...fullDiskCalls,
});
await operator.closed;
// The process ends when a trim that is in progress has started its server.
process.stdin.destroy();
