/** Builds examples/braft with the plug-in against the tree of braft that BRAFT_ROOT names. */
import { spawn } from 'node:child_process';
import { join, resolve } from 'node:path';

export interface BraftPrograms {
  /** One process of the key-value service. */
  readonly node: string;
  /** Writes to it, and reads back what was acknowledged. */
  readonly load: string;
  /** Many groups with one voter each. */
  readonly counters: string;
}

/** What is built already is kept. @throws Error with the compiler's output */
export async function braftPrograms(): Promise<BraftPrograms> {
  const build = resolve('.cache/braft-programs');
  const settings = ['-DQUORUMSHIFT_WERROR=ON', '-DCMAKE_BUILD_TYPE=None', '-DCMAKE_CXX_FLAGS=-O2'];
  await run('cmake', ['-S', 'integrations/braft/test', '-B', build, ...settings]);
  await run('cmake', ['--build', build, '--parallel', '2']);
  return {
    node: join(build, 'example/kv_node'),
    load: join(build, 'example/kv_load'),
    counters: join(build, 'counters'),
  };
}

async function run(command: string, args: readonly string[]): Promise<void> {
  const child = spawn('nice', ['-n', '10', command, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  const code = await new Promise((done, failed) => {
    child.once('error', failed);
    child.once('close', done);
  });
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} failed:\n${output}`);
}
