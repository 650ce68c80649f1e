/** An operator who looks only when notified and types only what is printed. */
import type { Notice } from '../../../activities/contract.ts';
import { lastSeenIn } from '../../../client/temporal/last-seen.ts';
import { messageOf } from '../../../core/errors.ts';
import type { RunView } from '../../../core/view/run-view.ts';
import { memberInputDigest } from '../../../workflows/cluster/own-migrations.ts';
import { parseCommand } from '../../cli/command-parser.ts';
import { printed, updatesOf } from '../next-steps.ts';
import type { Agents } from '../rollout/agents.ts';
import { Operator } from '../rollout/operator.ts';
import type { RaftNode } from '../rollout/raft-group.ts';
import type { Server } from '../temporal/server.ts';

export const fleetId = 'fleet/prod';

/** The server that a fault has hit, and what only a person can know about it or do to it. */
export interface Site {
  readonly agents: Agents;
  readonly victim: RaftNode;
  readonly condition: 'well' | 'off' | 'gone' | 'rebuilt';
  switchOn(): void;
}

const ignore = (): void => {};

export class NotifiedOperator extends Operator {
  readonly #server: Server;
  readonly #site: Site;

  constructor(server: Server, site: Site) {
    super(server, { requested: ignore, retried: ignore, leftOut: ignore, stands: ignore });
    this.#server = server;
    this.#site = site;
  }

  viewOf(workflowId: string): RunView | null {
    const status = this.status(workflowId);
    return status === undefined ? null : printed(this.#server, status).view;
  }

  async answer({ kind, subject, text }: Notice): Promise<void> {
    const { world } = this.#server;
    if (kind === 'ended') return;
    this.look();
    const [, command] = /was skipped.*?"(quorumshift [^"]+)"/.exec(text) ?? [];
    if (command !== undefined) return this.#type(command);
    const isOfFleet = subject === fleetId || this.#server.memoOf(subject)?.['fleet'] !== undefined;
    const view = this.viewOf(isOfFleet ? fleetId : subject);
    if (view === null) return;
    const own = this.status(subject);
    const isCalm = ['moving', 'soaking', 'waits'].includes(view.headline.tone);
    if (isOfFleet && isCalm && own !== undefined && 'attention' in own)
      world.violate('the fleet’s headline hides a wait', `${view.headline.text}: ${text}`);
    await this.#follow(view);
  }

  async #follow({ waiting, next }: RunView): Promise<void> {
    const { condition } = this.#site;
    const remedy = waiting?.remedy ?? '';
    if (condition === 'off') {
      if (next?.includes('--departed'))
        this.#server.world.violate('a server that is only off is to be given up', remedy);
      if (/^start /i.test(remedy)) this.#site.switchOn();
    }
    const premise = {
      gone: 'it is gone for good',
      rebuilt: 'the server was rebuilt',
      off: null,
      well: null,
    }[condition];
    const advised = premise && new RegExp(`If ${premise}[^".]*"([^"]+)"`).exec(remedy)?.[1];
    const command = advised ?? next;
    if (command !== null) await this.#type(command);
  }

  async #type(command: string): Promise<void> {
    const server = this.#server;
    const line = command.replace('quorumshift ', '');
    const { name, args, options } = parseCommand(line);
    server.world.note('operator', line);
    server.world.reached.add(`command ${name}`);
    if (name === 'doctor' || name.endsWith('status')) return;
    if (name === 'orphans') return this.#resumeOrphan(args, options);
    const { workflowId, messages } = updatesOf(server, line);
    for (const message of messages) {
      const given = Object.assign({ by: 'operator', operationId: server.newId() }, message.given);
      await server
        .update(workflowId, { ...message, given })
        .catch((error: unknown) =>
          server.world.violate('a printed command fails', `${line}: ${messageOf(error)}`),
        );
    }
  }

  async #resumeOrphan(
    names: readonly string[],
    { host, resume }: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    const [server, { agents, victim }] = [this.#server, this.#site];
    const input = (await agents.recordOf(victim))?.migration?.input;
    const workflowId = `replica/${victim.name}`;
    if (!input || names.join() !== victim.name || host !== victim.host || resume !== true)
      return server.world.violate('a printed command fails', `orphans ${names.join(' ')}`);
    if (server.isRunning(workflowId)) return;
    const seen = lastSeenIn(server.runOf(workflowId)?.received ?? []);
    const args = [{ input, inputDigest: memberInputDigest(input), notifies: true, ...seen }];
    void server.start({ type: 'migrateReplica', workflowId, args });
  }
}
