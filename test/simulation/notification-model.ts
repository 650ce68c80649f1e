/**
 * The rules for notifications, in every scenario that sends some (OPS-18). The model uses only the
 * texts, the simulated nodes and the operator's requests, and no rule of the product.
 */
import type { AuditEntry, Notice } from '../../activities/contract.ts';
import { messageOf } from '../../core/errors.ts';
import type { MigrationStatus } from '../../workflows/messages.ts';
import { plainResumes } from '../setup/plain-resumes.ts';
import { hookOutput } from './boundaries/hooks.ts';
import { validate } from './next-steps.ts';
import type { ActivityTask } from './temporal/activity-queues.ts';
import type { Server } from './temporal/server.ts';

/** Longer than a check of the group and a slow message take together. */
const newsMs = 90_000;

/** A wait that has ended by itself is a new problem once it has lasted this long again. */
const lastingMs = 300_000;

/** An answer may cross the notification of a failure, and then still ends that problem. */
const underwayMs = 1_000;

/** For this long after a member's resume, its rollout may still notify of the earlier failure. */
const unheardMs = 10_000;

/** A failure after a resume is notified within this time. */
const retryMs = 30_000;

const ofServers = /^\S+ (is down|was down|is sealed|does not answer|serves again|is no longer)/;
const ofRun = /(?:^|\. )The (?:rollout|migration) of (\S+) (?:has stopped|waits|is overdue)/;
const ofOthers =
  /^(the (rollout|migration) \S+ (has ended|was refused)|The fleet |\S+ (failed|was skipped))/;
const advice = /(?:\((?:[^()]|\([^()]*\))*\)(?:\. Run "[^"]+"\.)?|then run "[^"]+"\.)$/;

interface Sent {
  /** The part of the text that names the unavailable servers and gives the advice. */
  readonly said: string;
  readonly isFailure: boolean;
  readonly answers: number;
  readonly sentMs: number;
  /** When the store accepted the notification. */
  readonly atMs: number;
}

export class NotificationModel {
  /** A freeze replaces a wait for a person until the freeze ends. A lift moves that end. */
  readonly freezes: { readonly untilMs: number }[] = [];
  /** The last notification of each cluster or single migration. */
  readonly #last = new Map<string, Sent>();
  /** By a notification's id, when its workflow sent it, and how many answers had arrived. */
  readonly #known = new Map<string, Pick<Sent, 'answers' | 'sentMs'>>();
  /** Notifications that have waited for the store. Their commands were checked when sent. */
  readonly #delayed = new Set<string | undefined>();
  /** A resume takes effect once the store has confirmed its line, which may take many attempts. */
  readonly #resumedMs: number[] = [];
  #storeDownMs = -Infinity;
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Sees each attempt to reach the store, which may take a notification long after it was sent. */
  noteAttempt({ name, request }: ActivityTask, isStoreDown: boolean): void {
    const { nowMs } = this.#server.world;
    if (isStoreDown) this.#storeDownMs = nowMs;
    else if (name === 'audit' && (request as AuditEntry).action === 'resume')
      this.#resumedMs.push(nowMs);
    if (name !== 'notify') return;
    const { id, kind, text } = request as Notice;
    if (id === undefined || this.#known.has(id)) return;
    if (isStoreDown) {
      this.#checkCommands(text);
      this.#delayed.add(id);
    }
    const answers = this.#answersBefore(kind === 'failed' ? nowMs - underwayMs : Infinity);
    this.#known.set(id, { answers, sentMs: nowMs });
  }

  /** A migration that tries to finalize has seen the end of its wait, so a refusal is news. */
  noteFinalize(): void {
    for (const [run, { isFailure }] of this.#last) if (!isFailure) this.#last.delete(run);
  }

  /** No worker runs until `untilMs`, so the notifications that arrive next are old. */
  noteOutage(untilMs: number): void {
    this.#storeDownMs = untilMs;
  }

  check(notice: Notice): void {
    const { world } = this.#server;
    const { kind, subject, text } = notice;
    world.note('notified', `${subject} ${kind}: ${text}`);
    if (text.includes(hookOutput)) world.violate('a notification quotes a log', text);
    if (plainResumes(text).length > 0) world.violate('a notification advises a plain resume', text);
    if (!this.#delayed.has(notice.id)) this.#checkCommands(text);
    this.#checkPromise(text);
    const found = ofRun.exec(text);
    if (found?.[1] === undefined) return this.#checkOther(notice);
    if (!text.includes('"quorumshift ')) world.violate('a notification has no command', text);
    const [run, servers] = [found[1], text.slice(0, found.index)];
    const out = servers.match(/[^\s/]+(?= (is down|is sealed|does not answer))/g) ?? ['none'];
    for (const { name, cluster, member, isStopped, stoppedMs } of world.nodes.values()) {
      const isKeptDown = isStopped && world.nowMs > stoppedMs + newsMs;
      if (isKeptDown && [cluster, name].includes(run) && !out.includes(member))
        world.violate('a notification hides that a server is down', `${name}: ${text}`);
    }
    const said = `${out.join()} ${text.includes('no longer repeated')} ${advice.exec(text)?.[0] ?? text}`;
    const last = this.#last.get(run);
    const answers = this.#answersBefore(Infinity);
    if (last?.said === said && last.answers === answers && !this.#mayHaveEnded(run, kind, last))
      world.violate('a notification is repeated', text);
    const known = this.#known.get(notice.id ?? '') ?? { answers, sentMs: world.nowMs };
    this.#last.set(run, { said, isFailure: kind === 'failed', ...known, atMs: world.nowMs });
  }

  /** Whether the notified problem may have ended without an answer, so that its return is news. */
  #mayHaveEnded(run: string, kind: Notice['kind'], { sentMs, atMs }: Sent): boolean {
    const { world, memberStartMs, memberResumedMs, finalizeOrderMs } = this.#server;
    // The rollout has waited for a member's rollback in between.
    const hasStoppedServer = [...world.nodes.values()].some(
      ({ cluster, stoppedMs, isStopped }) => cluster === run && stoppedMs > sentMs && !isStopped,
    );
    if (kind === 'failed') {
      if (hasStoppedServer) return true;
      if (memberResumedMs < sentMs && sentMs < memberResumedMs + unheardMs) return true;
      // A rollout repeats an unconfirmed finalize. Just after a resume, that is a second attempt.
      const resumedMs = this.#resumedMs.at(-1) ?? Infinity;
      return resumedMs < finalizeOrderMs && finalizeOrderMs < Math.min(atMs, resumedMs + retryMs);
    }
    // A terminated rollout's start of a member may arrive while the notification is in transit.
    const wasCrossed = atMs < memberStartMs + 1_000;
    const wasFrozen = this.freezes.some(
      ({ untilMs }) => sentMs < untilMs && untilMs <= world.nowMs,
    );
    const hasLasted = world.nowMs >= sentMs + lastingMs;
    return kind === 'waiting' && (wasCrossed || wasFrozen || hasStoppedServer || hasLasted);
  }

  /**
   * A command may only be refused if an operator or a start has just overtaken it. A start is
   * complete once the run has read the store.
   */
  #checkCommands(text: string): void {
    const server = this.#server;
    const { world, answeredMs, heldMs } = server;
    if (/serves again.*"quorumshift pause/.test(text) && !text.includes('is down'))
      world.violate('a notification advises the pause of a server that is back', text);
    if (world.nowMs < Math.max(heldMs, answeredMs.at(-1) ?? 0) + newsMs) return;
    const certain = text.replaceAll(/\bIf [^.]*\./g, '');
    for (const [, line = ''] of certain.matchAll(/"quorumshift ([^"<…]+)"/g)) {
      try {
        validate(server, line);
      } catch (error) {
        const isLoading = /still (loading its configuration|reading its pauses)/.test(
          messageOf(error),
        );
        if (isLoading && world.nowMs < this.#storeDownMs + newsMs) continue;
        // A retry must not lift a pause, and its refusal names the command that does.
        if (line.endsWith('--lift none') && /(paused|stopped) it/.test(messageOf(error))) continue;
        world.violate('a notification’s command is refused', `${messageOf(error)} (${text})`);
      }
    }
  }

  /** Checks that a promised start happens, unless the status withdraws the promise. */
  #checkPromise(text: string): void {
    const server = this.#server;
    const [, name] = /the start of (\S+) is repeated/.exec(text) ?? [];
    const { world } = server;
    if (name === undefined) return;
    const sinceMs = world.nowMs;
    world.after(4 * lastingMs, () => {
      const run = server.runOf(`replica/${name}`);
      const status = run?.closing === null ? (run.query('status') as MigrationStatus) : undefined;
      const hasCome = status?.timeline?.some(({ startedMs }) => startedMs > sinceMs);
      if (
        status?.accounts?.[0]?.start === 'repeated' &&
        !hasCome &&
        !world.nodes.get(name)?.isUpAt(world.nowMs)
      )
        world.violate('a promised start does not come', text);
    });
  }

  /** Every start counts as an answer. */
  #answersBefore(timeMs: number): number {
    const { starts, answeredMs } = this.#server;
    return starts + [...answeredMs, ...this.#resumedMs].filter((atMs) => atMs < timeMs).length;
  }

  #checkOther({ kind, subject, text }: Notice): void {
    const { world } = this.#server;
    if (ofServers.test(text)) return void this.#last.delete(subject.replace(/^\w+\//, ''));
    if (subject.startsWith('schedule') || kind === 'ended') return;
    // A member's own notifications of its disk and its storage host are other problems.
    const isOfMachine = subject.startsWith('replica/') && /storage host|free/.test(text);
    if (!isOfMachine && !ofOthers.test(text))
      world.violate('a notification does not begin with the effect', text);
    const [, cluster = '', reason = ''] = /^(\S+) failed[^:]*: (.*)/.exec(text) ?? [];
    const last = this.#last.get(cluster);
    const isKnown =
      last?.isFailure &&
      last.answers === this.#answersBefore(Infinity) &&
      !/^it ended|^terminated|workflow/.test(reason);
    if (isKnown || /clusters failed, more than 0|waits: failed/.test(text))
      world.violate('a fleet repeats the failure of a cluster', text);
  }
}
