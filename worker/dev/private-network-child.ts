/**
 * Runs the server of private-network.ts until its parent has ended. Inside a namespace, it also
 * relays connections to it.
 */
import { spawn } from 'node:child_process';
import { connect, Socket } from 'node:net';
import { pipeline } from 'node:stream';

const [program = '', ...args] = process.argv.slice(2);
if (!process.connected) process.exit();
const server = spawn(program, args, { stdio: 'inherit' });
server.on('exit', (code) => process.exit(code ?? 1));
process.on('SIGTERM', () => server.kill());
// Its state is durable, and the next command may need its database at once.
process.on('disconnect', () => server.kill('SIGKILL'));
process.on('message', (port, outer) => {
  if (!(outer instanceof Socket)) return;
  const inner = connect({ host: '127.0.0.1', port: Number(port), noDelay: true });
  pipeline(outer.setNoDelay(), inner, outer, () => {});
});
