/** `quorumshift demo`: a fleet rollout to approve, faults to try, and a check of every write. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import pc from 'picocolors';

import { ApiConnection, keyHeader, type ApiPlace } from '../../client/http/api-connection.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { countText } from '../../core/text/amount-text.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import type { FleetView } from '../../core/view/fleet-view.ts';
import { isFreePort } from '../../worker/dev/temporal-server.ts';
import { clusters, fleet, gate, machines, type DemoLayout } from '../demo/demo-layout.ts';
import { daemonText, DemoSystem, type CheckedReplica, type Daemon } from '../demo/demo-system.ts';
import { interruptedCode } from '../stop-signals.ts';
import { forOutput } from '../watch/fit-lines.ts';

const usualPort = 8240;

/** How long a killed process stays down: long enough to see the effect on the page. */
const downSeconds = 10;

/** How often the rollout's state is read for the terminal. */
const pollMs = 2_000;

const tutorial = fileURLToPath(new URL('../../../docs/tutorials/fleet.md', import.meta.url));

/** The program's full path, because in a clone no `quorumshift` is on the PATH. */
const program = fileURLToPath(new URL('../../../bin/quorumshift.mjs', import.meta.url));

const commandsText = `Type a command here, and press Enter:

  agent [m1|m2|m3]   kill -9 an agent; by default, one that is migrating a replica
  host [m1|m2|m3]    kill -9 a storage host
  control            kill -9 the control worker
  gate               make the gate "${gate}" fail, or pass again
  quit               read back every acknowledged write, and remove everything (or Ctrl-C)`;

export async function demo(options: { readonly apiPort?: number }): Promise<void> {
  const visit = new Visit();
  const system = await DemoSystem.create();
  let code: number = interruptedCode;
  let keepsFiles = false;
  try {
    say(`Starting Temporal, a control worker, and ${machines.length} machines …`);
    const apiPort = options.apiPort ?? ((await isFreePort(usualPort)) ? usualPort : 0);
    const starting = start(system, apiPort);
    const place = await Promise.race([starting, visit.ended]);
    if (place !== undefined) {
      say(welcomeText(place, system.layout));
      await visit.attend(system, new ApiConnection(place));
      say('\nStopping the nodes, killing the storage hosts, and reading back from disk …');
      keepsFiles = true;
      code = report(await system.readBack());
      keepsFiles = code !== exitCodes.ok;
    }
  } finally {
    await system.close({ keepsFiles });
    if (keepsFiles) say(`The replicas and logs are kept in ${system.layout.root}.`);
  }
  if (!keepsFiles) say(`Removed ${system.layout.root}.`);
  // Exit explicitly, because the API is still listening.
  process.exit(code);
}

async function start(system: DemoSystem, apiPort: number): Promise<ApiPlace> {
  const place = await system.start({ apiPort, log: (line) => say(`  ${line}`) });
  const api = new ApiConnection(place);
  const { layout } = system;
  const once = () => ({ header: keyHeader() });
  await api.done(api.calls.PUT('/v1/inventory', { params: once(), body: layout.inventory() }));
  await api.done(api.calls.POST('/v1/fleets', { params: once(), body: layout.fleetRequest() }));
  return place;
}

function welcomeText({ url, token }: ApiPlace, layout: DemoLayout): string {
  const running = [
    `${clusters.length} clusters of ${machines.length} members are writing through storage hosts.`,
    `The rollout "${fleet}" migrates ${clusters.length - 1} of them to SQLite.`,
    'Its canary has started, and each later wave waits for your approval.',
    'You can plan and start the last cluster yourself.',
  ];
  return `
${running.join(' ')}

  ${pc.bold(`Open ${url}/#token=${token}`)}

The nodes are small writer processes, not a Raft implementation. Everything else is real.
This tutorial does the same with hashicorp/raft: ${tutorial}

Configurations and logs are in ${layout.root}. To run commands or examples in another shell:

  alias quorumshift=${printedWord(`node ${printedWord(program)}`)}
  export QUORUMSHIFT_API=${url}
  export QUORUMSHIFT_API_TOKEN=${token}
  export DATA_DIR=${printedWord(layout.data(machines[0]))}
  quorumshift fleet status ${fleet}

${commandsText}
`;
}

/** The interactive part of the demo, from its start until the visitor's `quit`. */
class Visit {
  readonly ended: Promise<undefined>;
  readonly #end = new AbortController();
  #view: FleetView | null = null;

  constructor() {
    const end = () => this.#end.abort();
    this.ended = new Promise((resolve) => {
      this.#end.signal.addEventListener('abort', () => resolve(undefined));
    });
    // Later signals are ignored: the end takes seconds, and npm passes one Ctrl-C on as two.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, end);
    // A closed terminal or pipe must not end the process before it has cleaned up.
    process.stdout.removeAllListeners('error').on('error', end);
  }

  /** @throws `demo.failed` */
  async attend(system: DemoSystem, api: ApiConnection): Promise<void> {
    const lines = createInterface({ input: process.stdin, terminal: false });
    lines.on('line', (line) => this.#obey(system, line)).on('error', () => {});
    void this.#narrate(api);
    await Promise.race([this.ended, system.failed]).finally(() => lines.close());
  }

  #obey(system: DemoSystem, line: string): void {
    const [command, named = this.#busyMachine()] = line.trim().split(/\s+/);
    const machine = machines.find((one) => one === named);
    if (command === 'quit') this.#end.abort();
    else if (command === 'gate') say(toggleGate(system.layout));
    else if (command === 'control') void this.#strike(system, { command });
    else if (command !== 'agent' && command !== 'host') say(commandsText);
    else if (machine !== undefined) void this.#strike(system, { command, machine });
    else say(`There is no machine ${named}. The machines are ${machines.join(', ')}.`);
  }

  #busyMachine(): string {
    const members = this.#view?.waves.flatMap((wave) => wave.clusters.flatMap((c) => c.members));
    return members?.find(({ headline }) => headline?.tone === 'moving')?.host ?? machines[0];
  }

  async #strike(system: DemoSystem, daemon: Daemon): Promise<void> {
    const name = daemonText(daemon);
    const pid = await system.kill(daemon);
    if (pid === undefined) return say(`Cannot kill ${name}, because it is down.`);
    say(pc.yellow(`Killed ${name} (pid ${pid}). It restarts in ${downSeconds} s.`));
    // A restart that fails ends the demo through `system.failed`.
    await delay(downSeconds * 1000, undefined, { signal: this.#end.signal })
      .then(() => system.run(daemon))
      .then(() => say(pc.green(`Restarted ${name}.`)))
      .catch(() => {});
  }

  async #narrate(api: ApiConnection): Promise<void> {
    const params = { path: { fleet } };
    let told = '';
    while (!this.#end.signal.aborted) {
      const asked = api.answered(api.calls.GET('/v1/fleets/{fleet}', { params }));
      this.#view = (await asked.catch(() => null))?.summary ?? this.#view;
      const news = this.#view === null ? told : stateText(this.#view);
      if (news !== told && !this.#end.signal.aborted) say(news);
      told = news;
      await delay(pollMs);
    }
  }
}

function toggleGate({ errorFile }: DemoLayout): string {
  if (existsSync(errorFile)) {
    rmSync(errorFile);
    return pc.green(`The gate "${gate}" passes again.`);
  }
  writeFileSync(errorFile, '');
  return pc.yellow(
    `The gate "${gate}" fails. No member is cut over, and each cluster that soaks rolls back after three answers.`,
  );
}

function stateText({ headline, waves, unanswered }: FleetView): string {
  const ofWaves = waves.map((wave) => `${wave.name}: ${wave.headline.text.toLowerCase()}`);
  const text = headline.tone === 'asks' ? pc.bold(pc.yellow(headline.text)) : headline.text;
  const details = unanswered ?? ofWaves.join(', ');
  return `${pc.dim(`fleet ${fleet}:`)} ${text}${details === '' ? '' : pc.dim(` (${details})`)}`;
}

/** @returns the exit code */
function report(checked: readonly CheckedReplica[]): number {
  const damaged = checked.filter((one) => one.problem !== null || one.intact < one.acknowledged);
  for (const { replica, acknowledged, intact, problem, isLoss } of damaged) {
    const found = problem ?? `read back only ${intact} of ${acknowledged}`;
    if (problem === null || isLoss === true) say(pc.red(`${replica}: writes are lost: ${found}`));
    else say(pc.yellow(`${replica}: could not be read, so its writes are not checked: ${found}`));
  }
  if (damaged.length > 0) return exitCodes.unexpected;
  const writes = checked.reduce((sum, { intact }) => sum + intact, 0n).toLocaleString('en-US');
  const replicas = countText(checked.length, 'replica');
  say(pc.green(`Read back all ${writes} acknowledged writes of ${replicas}. None was lost.`));
  return exitCodes.ok;
}

function say(text: string): void {
  process.stdout.write(`${forOutput(text)}\n`);
}
