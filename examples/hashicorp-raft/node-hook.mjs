// The hooks of a node that run.mjs supervises:
//
//   node node-hook.mjs stop|replace|start|probe <directory> <http>
//
// run.mjs starts the link <directory>/program, unless the file <directory>/down exists.
import { once } from 'node:events';
import {
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';

const pollMs = 50;
/** A node that waits for its storage host exits by itself after 5 s. */
const endsWithinMs = 8000;

const [hook, directory, http] = process.argv.slice(2);
const program = join(directory, 'program');
const down = join(directory, 'down');

await { stop, replace, start, probe }[hook]();

/** The node stays down until `start` runs. */
async function stop() {
  writeFileSync(down, '');
  const until = Date.now() + endsWithinMs;
  for (let pid = nodePid(); pid !== null; pid = nodePid()) {
    process.kill(pid, Date.now() < until ? 'SIGTERM' : 'SIGKILL');
    await wait(pollMs);
  }
}

/** Points the link at program-next, which the operator has provided, or back at program-before. */
function replace() {
  const wanted = process.env.QUORUMSHIFT_DIRECTION === 'back' ? 'before' : 'next';
  const link = join(directory, `program-${process.pid}`);
  symlinkSync(`program-${wanted}`, link);
  renameSync(link, program);
}

function start() {
  rmSync(down, { force: true });
}

/** Waits until the node runs the expected program and knows its leader, or the agent times out. */
async function probe() {
  while (!(await hasRejoined())) await wait(pollMs);
}

async function hasRejoined() {
  const pid = nodePid();
  if (pid === null || exeOf(pid) !== realpathSync(program)) return false;
  const raft = await statusOf().catch(() => null);
  return (
    raft !== null && raft.leader !== null && ['leader', 'follower', 'learner'].includes(raft.role)
  );
}

async function statusOf() {
  const [response] = await once(request(`${http}/status`, { agent: false }).end(), 'response');
  return JSON.parse(Buffer.concat(await response.toArray()).toString()).raft;
}

/** Null if the node is not running. Checks the command, because a pid can be reused. */
function nodePid() {
  try {
    const pid = Number(readFileSync(join(directory, 'node.pid'), 'utf8'));
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    return command[0] === program ? pid : null;
  } catch {
    return null;
  }
}

function exeOf(pid) {
  try {
    return realpathSync(`/proc/${pid}/exe`);
  } catch {
    return null;
  }
}
