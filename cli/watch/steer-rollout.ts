/** Sends a request to the rollout of a cluster or a fleet, prints the answer, and follows it. */
import type { ControlPlane } from '../../client/control-plane.ts';
import { clusterSubject, fleetSubject } from '../../client/run-names.ts';
import type { SteeringCommand } from '../../client/steering-requests.ts';
import { exitCodes } from '../../core/error-codes/definition.ts';
import type { Override } from '../../core/migration/overrides.ts';
import type { Accepted } from '../../workflows/messages.ts';
import { withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { keepWithoutTemporal } from '../connection/local-store.ts';
import { print } from '../text/output.ts';
import { acceptedText, pausedText, resumeExitCode } from '../text/request-text.ts';
import { goals, untilRunning, untilTakenUp, type Goal, type WaitOptions } from './after-request.ts';
import { announceRollback } from './rollback-plan.ts';
import type { WatchOptions } from './watch.ts';
import type { Watched } from './watched.ts';
import { withOverrides } from './with-overrides.ts';

export interface SteerOptions extends ConnectionOptions, WaitOptions {
  readonly reason: string;
  readonly member?: string;
  readonly only?: readonly string[];
  readonly yes?: boolean;
  readonly allow?: readonly Override[];
}

interface SteeredRollout {
  readonly kind: 'cluster' | 'fleet';
  readonly look: (plane: ControlPlane, name: string, rolloutId: string | null) => Promise<Watched>;
  readonly watch: (
    plane: ControlPlane,
    name: string,
    options: WatchOptions,
    rolloutId: string | null,
  ) => Promise<void>;
}

/** Makes a command's action. The request's body is taken from the action's options. */
type Steer = <Body>(
  request: {
    readonly command?: SteeringCommand;
    send(plane: ControlPlane, name: string, body: Body, options: undefined): Promise<Accepted>;
  },
  goal?: Goal,
) => (name: string, options: Omit<SteerOptions, 'member'> & Body) => Promise<void>;

export function rolloutSteering({ kind, look, watch }: SteeredRollout): Steer {
  return (request, goal) => async (name, options) => {
    if (goal === goals.rollback && !(await announceRollback(kind, name, options))) return;
    const accepted = await withControlPlane(options, (plane) => {
      const [client, { allow }] = [plane[`${kind}s`], options];
      return withOverrides({
        allow: allow && (() => client.allow(name, allow)),
        isInterrupted: async () => (await client.status(name)).interruption !== undefined,
        send: () => request.send(plane, name, options, undefined),
      });
    }).catch((failure: unknown) => {
      const { holds } = request.command ?? {};
      if (holds === undefined) throw failure;
      const subject = kind === 'fleet' ? fleetSubject(name) : clusterSubject(name);
      return keepWithoutTemporal(failure, { subject, kind: holds }, options);
    });
    const paused =
      accepted.paused === true && !accepted.continued ? `; ${pausedText(name, kind)}` : '';
    print(
      options.output,
      { t: 'accepted', ...accepted },
      () => `${acceptedText(accepted)}${paused}`,
    );
    process.exitCode = resumeExitCode(accepted, options);
    if (options.wait !== true || process.exitCode !== exitCodes.ok) return;
    const { rolloutId = null } = accepted;
    await withControlPlane(options, async (plane) => {
      if (accepted.continued) await untilRunning(() => look(plane, name, rolloutId));
      await untilTakenUp(() => look(plane, name, rolloutId));
      await watch(plane, name, { ...goal, ...options }, rolloutId);
    });
  };
}
