/**
 * Asks the gates of the control plane's configuration. Only a definite answer passes or fails, and
 * every error is `unknown`. Answers reach Temporal and the API, so no answer names a URL or a
 * command.
 */
import { hostname } from 'node:os';

import { unknownAnswer, type GateAnswer, type GateRequest } from '../../core/gates/gates.ts';
import { fillQuery, placeholdersOf } from '../../core/gates/query-template.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { ControlConfig } from '../../schemas/control-config.ts';
import type { GateConfig, QueryGate } from '../../schemas/receivers.ts';
import { failureText } from '../../storage/os/private-output.ts';
import { CommandFailed, CommandTimedOut, runCommand } from '../../storage/os/run-command.ts';
import { withoutOwnSecrets } from '../notifications/notification-sender.ts';
import { postSigned } from '../notifications/webhook.ts';
import { askPrometheus } from './query-gate.ts';

export interface GateQuestion extends GateRequest {
  readonly labels: Readonly<Record<string, string>>;
}

const passed: GateAnswer = { answer: 'pass', value: null, reason: '' };

/** The clusters of a fleet that send the same query within this time share its answer. */
const sharedMs = 1_000;

export class GateKeeper {
  readonly #gates: ReadonlyMap<string, GateConfig>;
  readonly #controlDir: string;
  readonly #queries = new Map<string, Promise<GateAnswer>>();

  constructor({ gates = {}, controlDir }: Pick<ControlConfig, 'gates' | 'controlDir'>) {
    this.#gates = new Map(Object.entries(gates));
    this.#controlDir = controlDir;
  }

  /** Null if the configuration has no such gate. Only a query is certain to have no effects. */
  kindOf(name: string): 'query' | 'webhook' | 'command' | null {
    const gate = this.#gates.get(name);
    if (gate === undefined) return null;
    return 'query' in gate ? 'query' : 'webhook' in gate ? 'webhook' : 'command';
  }

  needsFleet(name: string): boolean {
    const gate = this.#gates.get(name);
    return gate !== undefined && 'query' in gate && placeholdersOf(gate.query).includes('fleet');
  }

  /** @param signal kills a command */
  async ask(question: GateQuestion, signal?: AbortSignal): Promise<GateAnswer> {
    const gate = this.#gates.get(question.gate);
    if (gate === undefined)
      return unknownAnswer('the control plane’s configuration does not define it');
    try {
      if ('query' in gate) return await this.#askQuery(gate, question);
      if ('exec' in gate) return await this.#askCommand(gate, question, signal);
      const status = await postSigned(gate, { id: question.id, body: bodyOf(question) });
      if (status >= 200 && status < 300) return passed;
      const reason = `the webhook responded with status ${status}`;
      return { answer: status === 412 ? 'fail' : 'unknown', value: null, reason };
    } catch (error) {
      signal?.throwIfAborted();
      return unknownAnswer(errorText(error, gate));
    }
  }

  /** A query that names a member is asked for each member, and the worst answer counts. */
  async #askQuery(gate: QueryGate, question: GateQuestion): Promise<GateAnswer> {
    const { fleet, cluster, moment, members, labels } = question;
    const labelled = Object.entries(labels).map(
      ([name, value]) => [`labels.${name}`, value] as const,
    );
    const common = { fleet: fleet ?? '', cluster, moment, ...Object.fromEntries(labelled) };
    const absent = placeholdersOf(gate.query).find(
      (name) => name.startsWith('labels.') && !(name in common),
    );
    if (absent !== undefined)
      return unknownAnswer(`the stored inventory gives ${cluster} no label "${absent.slice(7)}"`);
    const queries = members.map((member) => {
      const values: Readonly<Record<string, string>> = { ...common, ...member };
      return fillQuery(gate.query, (name) => values[name] ?? '');
    });
    const answers = await Promise.all(
      queries.map((query) =>
        this.#shared(`${question.gate} ${query}`, () =>
          askPrometheus(gate, query).catch((error) => unknownAnswer(errorText(error, gate))),
        ),
      ),
    );
    const first = (verdict: GateAnswer['answer']) => answers.find((one) => one.answer === verdict);
    return first('fail') ?? first('unknown') ?? first('pass') ?? unknownAnswer('it has no member');
  }

  #shared(key: string, ask: () => Promise<GateAnswer>): Promise<GateAnswer> {
    const answer =
      this.#queries.get(key) ??
      ask().finally(() => setTimeout(() => this.#queries.delete(key), sharedMs).unref());
    this.#queries.set(key, answer);
    return answer;
  }

  async #askCommand(
    { exec, timeoutSeconds, showOutput = false }: Extract<GateConfig, { exec: unknown }>,
    question: GateQuestion,
    signal: AbortSignal | undefined,
  ): Promise<GateAnswer> {
    const { id, gate, fleet, cluster, moment, members } = question;
    const env = {
      ...withoutOwnSecrets(),
      QUORUMSHIFT_GATE_ID: id,
      QUORUMSHIFT_MOMENT: moment,
      QUORUMSHIFT_FLEET: fleet ?? '',
      QUORUMSHIFT_CLUSTER: cluster,
      QUORUMSHIFT_MEMBER: moment === 'beforeMember' ? (members[0]?.member ?? '') : '',
    };
    const input = `${bodyOf(question)}\n`;
    try {
      await runCommand({ exec, env, input, timeoutMs: timeoutSeconds * 1000, signal });
      return passed;
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      const { code } = error;
      const ending = `the command ${code === null ? 'was killed' : `exited with code ${code}`}`;
      const { message } = await failureText(ending, error, {
        directory: this.#controlDir,
        file: `output/gates/${gate}/${cluster}.log`,
        machine: hostname(),
        isShown: () => showOutput,
      });
      return { answer: code === 1 ? 'fail' : 'unknown', value: null, reason: oneLine(message) };
    }
  }
}

function bodyOf({ id, gate, moment, fleet, cluster, labels, members }: GateQuestion): string {
  const member = moment === 'beforeMember' ? (members[0]?.member ?? null) : null;
  return JSON.stringify({ id, gate, moment, fleet, cluster, labels, member, members });
}

/** Uses only the error's code, because its message may name an address or a path. */
function errorText(error: unknown, gate: GateConfig): string {
  const { name, code, cause } = (error ?? {}) as { name?: string; code?: unknown; cause?: unknown };
  if (name === 'TimeoutError' || error instanceof CommandTimedOut)
    return `it has not answered within ${gate.timeoutSeconds} s`;
  if (cause !== undefined && typeof code !== 'string') return errorText(cause, gate);
  const callee = 'query' in gate ? 'Prometheus cannot be asked' : 'the webhook cannot be called';
  const what = 'exec' in gate ? 'the command cannot be started' : callee;
  return typeof code === 'string' ? `${what} (${code})` : what;
}
