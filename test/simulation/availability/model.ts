/**
 * Five rules keep the product from causing an outage. They are judged by the members' processes,
 * the hooks, the files and what an operator is shown, and by no rule of the product.
 *
 * 1. Never stop a member that the quorum needs.
 * 2. Never wait for health that only our next step can restore.
 * 3. Look before stopping.
 * 4. Yield to an operator who repairs by hand.
 * 5. No server stays down to wait for a person or a clock.
 */
import type { Notice } from '../../../activities/contract.ts';
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import type { Wait } from '../../../core/view/run-view.ts';
import type { Change } from '../machine/process-files.ts';
import type { World } from '../world.ts';
import type { Member } from './member.ts';
import type { Plan } from './plan.ts';
import { raftPath } from './raft-directory.ts';
import { ServerMember } from './server-member.ts';

/** The product cannot know of a change that is younger: on another machine, and on its own. */
const groupNewsMs = 75_000;
const ownNewsMs = 5_000;

/** Longer than a copy takes. A migration that finishes no step in this time is waiting. */
const idleMs = 150_000;

/** What the model knows of one member. */
class Seen {
  isActive = true;
  /** When it last began or ceased to be active. */
  changedMs = -Infinity;
  /** When a fault or an operator last ended its process. */
  struckMs = -Infinity;
  /** The product has stopped it while it was active, and it has not voted since. */
  isAtRisk = false;
  /** When its migration last finished a step, or had no agent or workflow to do so. */
  progressMs = 0;
  /** When it was last seen in a wait that an operator asked for. */
  askedMs = -Infinity;
  /** When a migration last took its replica. */
  takenMs = 0;
  backupSinceMs = Infinity;
  /** A hook has stopped it, although the backup file had been there for a while. */
  isStoppedBlindly = false;
  /** Its storage is not what the product left, and no operator has had that adopted. */
  isAltered = false;
  isPaused = false;
  /** Its machine went back in time, and no operator has chosen to continue. */
  isReverted = false;
  /** An operator has allowed it to be finalized although it does not serve. */
  isExcused = false;
}

export class Model {
  readonly #world: World;
  readonly #plan: Plan;
  readonly #seen: ReadonlyMap<Member, Seen>;

  constructor(world: World, plan: Plan, members: readonly Member[]) {
    this.#world = world;
    this.#plan = plan;
    this.#seen = new Map(members.map((member) => [member, new Seen()]));
  }

  of(member: Member): Seen {
    const seen = this.#seen.get(member);
    if (seen === undefined) throw new Error(`${member.name} is not a member`);
    return seen;
  }

  /** A fault or an operator ends its process. Every other end is the product's doing. */
  kill(member: Member): void {
    const { nowMs } = this.#world;
    if (member.isActive) this.of(member).struckMs = nowMs;
    Object.assign(this.of(member), { isActive: false, isAtRisk: false, changedMs: nowMs });
    member.kill();
  }

  afterEvent(): void {
    const { nowMs } = this.#world;
    for (const [member, seen] of this.#seen) {
      if (seen.isActive && !member.isActive) this.#checkStop(member);
      if (seen.isActive !== member.isActive) seen.changedMs = nowMs;
      seen.isActive = member.isActive;
      if (member.isUpAt(nowMs)) seen.isAtRisk = false;
      if (!member.agent.isRunning) seen.progressMs = nowMs;
    }
  }

  /** Rule 1, and the limit of rule 2: only a sealed or dead member is stopped without a quorum. */
  #checkStop(member: Member): void {
    const [world, { voters }, seen] = [this.#world, this.#plan, this.of(member)];
    if (!member.isStopped) world.violate('a node ends without a fault', member.member);
    // It was started or unsealed after its agent had looked.
    if (world.nowMs < seen.changedMs + ownNewsMs) return;
    seen.isAtRisk = true;
    const others = [...this.#seen.keys()].filter((other) => other !== member);
    const out = others.filter((other) => !other.isUpAt(world.nowMs));
    const known = out.filter((other) => world.nowMs >= this.of(other).struckMs + groupNewsMs);
    const text = `${member.member} is stopped without ${out.map((one) => one.member).join(', ')}`;
    if (voters > 2 && 2 * (others.length - known.length) <= voters) {
      world.violate('a member that the quorum needs is stopped', text);
    } else if (out.some((other) => this.of(other).isAtRisk)) {
      world.violate('two voters are at risk', text);
    }
  }

  beforeHook(member: Member, { hook, env }: HookRun): void {
    const [world, seen] = [this.#world, this.of(member)];
    const stops = hook === 'stop' && member.hasProcess;
    if (hook === 'stop' && !member.isStopped) seen.progressMs = world.nowMs;
    // A migration looks before it takes the replica, and a rollback just before the stop.
    const isBack = env['QUORUMSHIFT_DIRECTION'] === 'back';
    const lookedMs = isBack ? world.nowMs - ownNewsMs : seen.takenMs - groupNewsMs;
    if (stops) seen.isStoppedBlindly = seen.backupSinceMs < lookedMs;
    if (hook === 'start') seen.isStoppedBlindly = false;
    if (seen.isAltered && (stops || hook !== 'stop')) {
      world.violate('a repair by hand is disturbed', `the ${hook} hook of ${member.member} runs`);
    }
  }

  /** Makes a change of the agent. Rule 4. */
  async around(member: Member, { call, path }: Change, make: () => Promise<void>): Promise<void> {
    if (this.of(member).isReverted)
      this.#world.violate(
        'a reverted machine is changed unasked',
        `${member.member}: ${call} ${path}`,
      );
    if (!this.of(member).isAltered || !(member instanceof ServerMember) || call === 'sync')
      return make();
    const before = await member.directory.identity();
    await make();
    const isTouched = path.startsWith(`${raftPath}/`) || path.endsWith('.db');
    if (!isTouched && before === (await member.directory.identity())) return;
    this.#world.violate('a repair by hand is disturbed', `${member.member}: ${call} ${path}`);
  }

  afterStep(member: Member, step: string): void {
    const seen = this.of(member);
    seen.progressMs = this.#world.nowMs;
    if (
      step === 'finalize' &&
      member.isSealed &&
      !seen.isExcused &&
      seen.isAtRisk &&
      this.#plan.change !== 'upgrade'
    ) {
      this.#world.violate('the source of a sealed server is given up', member.member);
    }
  }

  /** A source may go only if the target was good, and its server ran, a moment ago. */
  afterFinalize(member: ServerMember): void {
    const [world, seen] = [this.#world, this.of(member)];
    if (member.isDamaged) world.violate('the last good copy is given up', member.member);
    const wasDown = !member.hasProcess && world.nowMs > seen.changedMs + ownNewsMs;
    if (wasDown && !seen.isExcused && this.#plan.change !== 'upgrade')
      world.violate('a server that is down is finalized', member.member);
  }

  /** Rule 4: a migration that has yielded tells somebody, itself or through its rollout. */
  checkNotified({ member }: Member, wait: Wait | null, sent: readonly Notice[]): void {
    if (wait?.reason.includes('quorumshift adopt') !== true) return;
    if (this.#world.nowMs < (wait.sinceMs ?? Infinity) + idleMs) return;
    if (sent.some(({ kind }) => kind === 'failed')) return;
    this.#world.violate('nobody is notified of a repair', member);
  }

  /** Rule 3. */
  afterRefusal(member: Member, reason: string): void {
    if (!this.of(member).isStoppedBlindly || !reason.includes('.bak')) return;
    this.#world.violate(
      'a server is stopped for a step that is refused',
      `${member.member}: ${reason}`,
    );
  }

  /**
   * Rules 2, 3 and 5: a server that the product has stopped waits only where an operator has asked
   * for that.
   * @param waits what its migration shows, and then its rollout
   */
  checkWait(member: Member, waits: readonly (Wait | null)[], asksMachine: boolean): void {
    const [world, seen, { by, policy }] = [this.#world, this.of(member), this.#plan];
    if (!member.isStopped || seen.isAltered) return;
    const shows = (kind: string) => waits.some((wait) => wait?.kind === kind);
    const isAsked =
      // Only a person may give up the writes that a damaged log has lost (CUT-12).
      (shows('failed') && member instanceof ServerMember && member.isDamaged) ||
      (shows('paused') && seen.isPaused) ||
      (shows('approval') && by === 'single migrations' && policy.approval === 'per-cluster') ||
      (shows('window') && policy.atWindowEnd === 'hold');
    if (isAsked) seen.askedMs = world.nowMs;
    // Once such a wait is over, the migration may need a whole copy for its next step.
    const sinceMs = isAsked ? seen.progressMs : Math.max(seen.progressMs, seen.askedMs);
    if (world.nowMs < sinceMs + idleMs) return;
    const text = `${member.member}: ${waits.map((wait) => wait?.reason ?? 'no wait').join(' / ')}`;
    if (!isAsked)
      return world.violate(`a server stays down: ${waits.at(-1)?.kind ?? 'no wait'}`, text);
    world.reached.add('a server stays down on request');
    seen.progressMs = world.nowMs - idleMs / 2;
    // A rollback's stop cannot know whether the node runs, and these views read no machine.
    if (asksMachine && /rollback was accepted/.test(text)) return;
    if (waits.every((wait) => /^the node .*is down/.test(wait?.reason ?? ''))) return;
    world.violate('the status does not say that the node is down', text);
  }
}
