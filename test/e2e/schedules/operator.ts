/** Sends the commands of the model to a real control plane, directly or through the API. */
import { randomUUID } from 'node:crypto';

import { expect } from 'vitest';

import { HttpScheduleClient } from '../../../client/http/http-schedule-client.ts';
import { createSchedule, updateSchedule } from '../../../client/schedules/edit-schedule.ts';
import { rolloutsFor, type Editor } from '../../../client/schedules/pinning.ts';
import { scheduleRequests } from '../../../client/schedules/schedule-requests.ts';
import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { assert, QuorumshiftError } from '../../../core/errors.ts';
import { scheduleId } from '../../../core/ids.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import type { FleetEnvironment } from '../fleet/fleet-environment.ts';
import type { Command, Settings } from './model.ts';

const policy = rolloutPolicySchema.parse({ target: 'sqlite://{path}-2' });

/** Each fleet has one cluster, which has the fleet's name. */
const whole = (fleet: string) => ({ fleet, policy, selection: { clusters: [fleet] } });

export class Operator {
  readonly direct: ScheduleClient;
  readonly api: HttpScheduleClient;
  readonly editor: Editor;
  readonly #place: { url: string; token: string };

  static async of(fleet: FleetEnvironment): Promise<Operator> {
    await fleet.cli('inventory', 'put', fleet.path('inventory.yaml'));
    const made = await fleet.cli('token', 'create', 'model', '--role', 'admin', '-o', 'json');
    const { secret: token }: { secret: string } = JSON.parse(made);
    const editor = {
      client: fleet.temporal,
      store: await openControlStore(fleet),
      identity: 'test',
    };
    return new Operator(editor, { url: fleet.apiUrl, token });
  }

  private constructor(editor: Editor, place: { url: string; token: string }) {
    this.editor = editor;
    this.#place = place;
    this.direct = new ScheduleClient(editor);
    this.api = new HttpScheduleClient(place);
  }

  async create(schedule: string, given: Settings, fleet = 'busy'): Promise<void> {
    const stored = await this.editor.store.inventories.current();
    assert(stored !== null, 'the inventory is stored');
    const rollouts = rolloutsFor(this.editor, { ...whole(fleet), inventory: stored.inventory });
    const source = { rollouts, selection: whole(fleet).selection, isFromFile: false };
    await createSchedule(this.editor, { schedule, fleet, ...given }, source);
  }

  /** Returns the answer in the model's terms. Only the API has PUT, and conditions on steering. */
  send(schedule: string, command: Command, prefersApi: boolean): Promise<string> {
    const { kind, isStale } = command;
    if (kind !== 'edit' && (prefersApi || kind === 'put' || (isStale && kind !== 'update')))
      return this.#throughApi(schedule, command);
    return this.#directly(schedule, command).then(
      (answer) => answer ?? 'done',
      (error: unknown) => (error instanceof QuorumshiftError ? error.code : String(error)),
    );
  }

  async #directly(schedule: string, command: Command): Promise<string | void> {
    const { kind, isStale } = command;
    if (kind === 'create' || kind === 'put') return this.create(schedule, command.given);
    if (kind === 'update') {
      const terms = { expected: isStale ? ['stale'] : undefined };
      const { changed } = await updateSchedule(this.editor, { schedule, ...command.given }, terms);
      return changed ? 'done' : 'unchanged';
    }
    if (kind !== 'edit') return scheduleRequests[kind].send(this.direct, schedule, kind);
    await this.direct.describe(schedule);
    const handle = this.editor.client.schedule.getHandle(scheduleId(schedule));
    return handle.update((one) => ({ ...one, spec: { cronExpressions: ['5 6 7 8 * 2091'] } }));
  }

  async #throughApi(schedule: string, command: Command): Promise<string> {
    const { kind, isStale } = command;
    const given = 'given' in command ? command.given : { reason: kind };
    const routes: Record<string, [string, string, object?]> = {
      create: ['POST', '', { schedule, ...whole('busy'), ...given }],
      put: ['PUT', `/${schedule}`, { ...whole('busy'), ...given }],
      delete: ['DELETE', `/${schedule}`],
    };
    const [method, path, body] = routes[kind] ?? ['POST', `/${schedule}/${kind}`, given];
    const revision = isStale
      ? 'stale'
      : (await this.direct.describe(schedule).catch(() => null))?.revision;
    const response = await fetch(`${this.#place.url}/v1/schedules${path}`, {
      method,
      headers: {
        authorization: `Bearer ${this.#place.token}`,
        'idempotency-key': randomUUID(),
        prefer: 'wait=60',
        ...(body && { 'content-type': 'application/json' }),
        ...(revision !== undefined && { 'if-match': `"${revision}"` }),
      },
      ...(body && { body: JSON.stringify(body) }),
    });
    const { code, result } = (await response.json()) as {
      code?: string;
      result: { changed?: boolean; run?: string };
    };
    expect(response.status === 412).toBe(code === 'schedule.changed');
    return code ?? result.run ?? (result.changed === false ? 'unchanged' : 'done');
  }
}
