/**
 * Checks that everything a rollout needs is there: server, namespace, search attributes, workers,
 * and the agents of the machines. Changes nothing. Each problem has its remedy.
 */
import { isGrpcServiceError, type Client } from '@temporalio/client';

import type { MachineAnswer } from '../../activities/contract.ts';
import type { TrustedKey } from '../../control/signing/key-directory.ts';
import { errorRegistry } from '../../core/error-registry.ts';
import { hasCode, messageOf } from '../../core/errors.ts';
import {
  contractVersion,
  controlTaskQueue,
  previousRelease,
  releaseOfPoller,
  scheduleId,
  storeTaskQueue,
} from '../../core/ids.ts';
import { agentsText } from '../../core/migration/clone-detection.ts';
import { checkStatus, type CheckCodes } from '../../core/migration/warnings.ts';
import { searchAttributeNames } from '../../core/temporal/search-attributes.ts';
import { isOlder } from '../../core/text/versions.ts';
import { strandedRuns, strandedText } from '../../worker/control/handover/stranded-runs.ts';
import { schedulesOf } from '../../worker/control/move-schedules.ts';
import { scheduleKeyProblem, scheduleKeyRemedy } from '../../worker/control/schedule-key.ts';
import type { Asked } from '../../workflows/questions/read-machines.ts';
import { MachineClient, type DuplicateAgents } from './machine-client.ts';
import { allControlWorkers, recentPollers, type PolledQueue } from './recent-pollers.ts';
import { presentAttributes } from './search-attribute-types.ts';
import { signingChecks } from './signing-checks.ts';

export interface HealthCheck extends CheckCodes {
  readonly check: string;
  readonly ok: boolean;
  readonly measured: string;
  /** What the operator should do. Empty if it has passed. */
  readonly remedy: string;
}

/** A machine that an inventory names. */
export interface ExpectedMachine {
  readonly host: string;
  /** The id that the machine's agent must have. If null, any agent that responds is accepted. */
  readonly agentId: string | null;
  /** URI schemes beyond the built-in ones that its agent must have loaded. */
  readonly schemes?: readonly string[];
}

const askTimeoutMs = 5_000;

/** Clocks matter only for the times of audit lines and for maintenance windows. */
const clockLimitMs = 2_000;

export class HealthChecks {
  readonly #client: Client;
  readonly #version: string;
  readonly #keys: readonly TrustedKey[] | null;

  /**
   * Prepares the checks for a Temporal client. `version` is this release's version, with which the
   * agents' versions are compared.
   */
  constructor(options: {
    readonly client: Client;
    readonly version: string;
    /** The control plane's trusted keys, with which the machines' keys are compared. */
    readonly keys?: readonly TrustedKey[] | null;
  }) {
    this.#keys = options.keys ?? null;
    this.#client = options.client;
    this.#version = options.version;
  }

  /**
   * Returns the checks in the order in which to fix them. Checks that depend on a failed one are
   * skipped.
   */
  async run(machines: readonly ExpectedMachine[]): Promise<HealthCheck[]> {
    const server = await this.#server();
    const namespace = await this.#namespace();
    if (!server.ok || !namespace.ok) return [server, namespace];
    const control = await this.#workers('control workers', controlTaskQueue, 'workflow');
    const store = await this.#workers('store worker', storeTaskQueue, 'activity');
    const earlier = await this.#earlierRuns();
    const checks = [
      server,
      namespace,
      { id: 'search-attributes', ...(await this.#searchAttributes()) },
      { id: 'control-workers', ...control },
      store,
      ...earlier,
    ];
    checks.push(...(await this.#controlReleases()), ...(await this.#scheduleKeys()));
    if (machines.length === 0 || !control.ok) return checks;
    return [...checks, ...(await this.#machines(machines))];
  }

  /** The machine's failed checks that a rollout's plan does not make. */
  async besidesPlan(host: string): Promise<HealthCheck[]> {
    const checks = await this.#machines([{ host, agentId: null }]);
    return checks.filter(({ id, ok }) => !ok && (id === 'clock' || id === 'one-agent'));
  }

  async #server(): Promise<HealthCheck> {
    const check = 'Temporal server';
    const info = await this.#ask(() => this.#client.connection.workflowService.getSystemInfo({}));
    if (typeof info !== 'string') return good(check, `version ${info.serverVersion}`);
    return bad(check, info, 'See its own log; the address is TEMPORAL_ADDRESS, or --address.');
  }

  /** One failed check for each schedule that is signed with a key that is no longer trusted. */
  async #scheduleKeys(): Promise<HealthCheck[]> {
    const keys = this.#keys;
    if (keys === null) return [];
    const { workflowService, options } = this.#client;
    const names = await this.#ask(() => schedulesOf(this.#client));
    if (typeof names === 'string') return [bad('schedules', names, 'Run this command again.')];
    const checks: HealthCheck[] = [];
    for (const name of names) {
      const request = { namespace: options.namespace, scheduleId: scheduleId(name) };
      // The list lags, so a schedule may have been deleted.
      const found = await this.#ask(() => workflowService.describeSchedule(request));
      const problem = typeof found === 'string' ? null : scheduleKeyProblem(found.schedule, keys);
      if (problem !== null) checks.push(bad(`schedule ${name}`, problem, scheduleKeyRemedy));
    }
    return checks;
  }

  async #namespace(): Promise<HealthCheck> {
    const { namespace } = this.#client.options;
    const check = `namespace "${namespace}"`;
    const found = await this.#ask(() =>
      this.#client.connection.workflowService.describeNamespace({ namespace }),
    );
    if (typeof found === 'string') {
      return bad(check, found, `temporal operator namespace create --namespace ${namespace}`);
    }
    const seconds = Number(found.config?.workflowExecutionRetentionTtl?.seconds ?? 0);
    return good(check, `retains closed workflows for ${Math.round(seconds / 86_400)} days`);
  }

  async #searchAttributes(): Promise<HealthCheck> {
    const check = 'search attributes';
    const { namespace } = this.#client.options;
    const answer = await this.#ask(() => presentAttributes(this.#client));
    if (typeof answer === 'string') {
      return bad(
        check,
        answer,
        'Ask the server’s administrator. Migrations do not depend on them.',
      );
    }
    const wrong = searchAttributeNames.filter((name) => answer.get(name) === false);
    const missing = searchAttributeNames.filter((name) => !answer.has(name));
    if (wrong.length > 0) {
      return bad(
        check,
        `not of type Keyword: ${wrong.join(', ')}`,
        'They must be of type Keyword.',
      );
    }
    if (missing.length === 0) return good(check, `all ${searchAttributeNames.length} exist`);
    const names = missing.map((name) => `--name ${name} --type Keyword`).join(' ');
    const command = `temporal operator search-attribute create --namespace ${namespace} ${names}`;
    return {
      check,
      ok: true,
      status: 'warning',
      measured: `missing: ${missing.join(', ')}`,
      remedy: command,
    };
  }

  async #workers(
    check: string,
    taskQueue: string,
    kind: PolledQueue['kind'],
  ): Promise<HealthCheck> {
    const remedy =
      kind === 'workflow'
        ? 'Start "quorumshift control", or "quorumshift dev".'
        : 'Start "quorumshift control --config <file>" on the store\'s machine, or "dev".';
    const seen = await this.#ask(() => recentPollers(this.#client, { name: taskQueue, kind }));
    if (typeof seen === 'string') return bad(check, seen, remedy);
    if (seen.length === 0) return bad(check, `no worker polls "${taskQueue}"`, remedy);
    return good(check, `${seen.length} at "${taskQueue}": ${seen.join(', ')}`);
  }

  /** One failed check if a control worker runs an earlier release. The earliest ones name none. */
  async #controlReleases(): Promise<HealthCheck[]> {
    const seen = await this.#ask(() => allControlWorkers(this.#client));
    const others = (typeof seen === 'string' ? [] : seen).filter((one) =>
      isOlder(releaseOfPoller(one) ?? '0', this.#version),
    );
    if (others.length === 0) return [];
    const remedy = 'Upgrade and restart them. Temporal lists a stopped worker for 90 s.';
    return [
      bad('release of control workers', `${others.join(', ')}, here ${this.#version}`, remedy),
    ];
  }

  /** A control worker hands them over within seconds of its start. */
  async #earlierRuns(): Promise<HealthCheck[]> {
    const check = 'runs of earlier releases';
    const found = await this.#ask(() => strandedRuns(this.#client));
    if (typeof found === 'string') return [bad(check, found, 'Run this command again.')];
    const checks: HealthCheck[] = [];
    for (const run of found.stranded) {
      const { problem, remedy } = await strandedText(this.#client, run);
      checks.push(bad(check, problem, remedy));
    }
    const left = found.open - checks.length;
    const remedy = 'Start a control worker of this release, or see its log.';
    if (left > 0) checks.push(bad(check, `${left} are not handed over yet`, remedy));
    return checks.length > 0 ? checks : [good(check, 'none is open')];
  }

  async #machines(machines: readonly ExpectedMachine[]): Promise<HealthCheck[]> {
    const expected = new Map(machines.map((machine) => [machine.host, machine]));
    const beganMs = Date.now();
    let asked: Asked<MachineAnswer>[];
    try {
      asked = await new MachineClient(this.#client).machinesPatiently([...expected.keys()]);
    } catch (error) {
      if (!hasCode(error, 'control.no-worker')) throw error;
      return [
        {
          id: 'control-workers',
          ...bad('control workers answer', error.message, error.definition.remedy),
        },
      ];
    }
    const between = { beganMs, endedMs: Date.now() };
    const answering = asked.filter(({ answer }) => answer !== null).map(({ host }) => host);
    const duplicates = await new MachineClient(this.#client).duplicateAgents(answering);
    return asked.flatMap(({ host, answer, problem }) => {
      if (answer !== null) {
        const machine = expected.get(host) ?? { host, agentId: null };
        const namesakes = duplicates.filter((found) => found.host === host).map(namesakesCheck);
        return [...namesakes, ...this.#machine(machine, answer, between)];
      }
      const remedy = `Start "quorumshift agent" there, with "host": "${host}" in its configuration.`;
      return [bad(`agent of ${host}`, problem, remedy)];
    });
  }

  #machine(
    { host, agentId, schemes = [] }: ExpectedMachine,
    answer: MachineAnswer,
    between: { readonly beganMs: number; readonly endedMs: number },
  ): HealthCheck[] {
    const { min, max } = answer.contractVersions;
    const checks = [
      holds(agentId === null || agentId === answer.agentId, {
        check: `agent of ${host}`,
        measured: `answers as ${answer.agentId}`,
        remedy: `The inventory names ${agentId ?? ''}. Check whether the machine was cloned or rebuilt.`,
      }),
      holds(min <= contractVersion && contractVersion <= max, {
        check: `contract version of ${host}`,
        measured: `${min} to ${max}, here ${contractVersion}`,
        remedy: 'Upgrade the older of the two.',
      }),
      holds(answer.version === this.#version, {
        check: `release of ${host}`,
        measured: `${answer.version}, here ${this.#version}`,
        remedy: `Upgrade the older of the two. An agent before ${previousRelease} begins no migration.`,
      }),
      clockCheck(host, answer.nowMs, between),
      ...schemes.map((scheme) => schemeCheck(host, scheme, answer)),
    ];
    const found = answer.findings.map((finding) => {
      const { id, check, ok, measured, remedy } = finding;
      return {
        ...(id && { id }),
        check: `${check} of ${host}`,
        ok,
        status: checkStatus(finding),
        measured,
        remedy,
      };
    });
    return [...checks, ...found, ...signingChecks(host, answer, this.#keys)];
  }

  /** The server's response, or a description of its refusal. */
  async #ask<Answer>(call: () => Promise<Answer>): Promise<Answer | string> {
    try {
      return await this.#client.withDeadline(Date.now() + askTimeoutMs, call);
    } catch (error) {
      if (isGrpcServiceError(error)) return error.details || error.message;
      return messageOf(error);
    }
  }
}

/**
 * Compares an agent's clock with the local one. The agent's clock was read between two readings of
 * the local clock.
 */
function clockCheck(
  host: string,
  nowMs: number,
  { beganMs, endedMs }: { readonly beganMs: number; readonly endedMs: number },
): HealthCheck {
  const behind = Math.max(0, beganMs - nowMs);
  const ahead = Math.max(0, nowMs - endedMs);
  const away = ahead > 0 ? `at least ${ahead} ms ahead of` : `at least ${behind} ms behind`;
  const within = `no more than ${endedMs - beganMs} ms from this one`;
  return holds(behind + ahead < clockLimitMs, {
    id: 'clock',
    check: `clock of ${host}`,
    measured: behind + ahead === 0 ? within : `${away} this one`,
    remedy: 'Synchronize both clocks with NTP.',
  });
}

function schemeCheck(host: string, scheme: string, { schemes = [] }: MachineAnswer): HealthCheck {
  const check = `family "${scheme}" on ${host}`;
  if (schemes.includes(scheme)) return good(check, 'loaded');
  const remedy =
    'Check the spelling of the scheme, or add the family’s module to "familyModules" in the configuration of that agent and its storage host, and restart them.';
  return bad(check, 'its agent has not loaded it', remedy);
}

function holds(ok: boolean, given: Omit<HealthCheck, 'ok'>): HealthCheck {
  return { ...given, ok, status: ok ? 'passed' : 'failed', remedy: ok ? '' : given.remedy };
}

function good(check: string, measured: string): HealthCheck {
  return { check, ok: true, status: 'passed', measured, remedy: '' };
}

function bad(check: string, measured: string, remedy: string): HealthCheck {
  return { check, ok: false, status: 'failed', measured, remedy };
}

/**
 * Builds the failed check for agents that share a name. If two agents use one machine name, each
 * step may reach either of them.
 */
function namesakesCheck({ host, agents }: DuplicateAgents): HealthCheck {
  const measured = `${agents.length} answer: ${agentsText(agents)}`;
  const { remedy } = errorRegistry['agent.duplicate'];
  return { id: 'one-agent', ...bad(`one agent of the name ${host}`, measured, remedy) };
}
