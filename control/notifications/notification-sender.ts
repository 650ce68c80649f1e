/**
 * Sends notifications through the configured hook or webhook, one at a time. A caller waits only
 * until its notification is stored, so no receiver can delay a rollout.
 */
import { hostname } from 'node:os';

import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { NotifyConfig } from '../../schemas/receivers.ts';
import { runOperatorCommand } from '../../storage/os/private-output.ts';
import { CommandTimedOut } from '../../storage/os/run-command.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { StoredNotice } from './notification-table.ts';
import { postWebhook } from './webhook.ts';

/**
 * The polling interval for notifications that another process has stored, or that have become due.
 */
const lookMs = 1_000;

export class NoticeSender {
  readonly #store: ControlStore;
  readonly #notify: NotifyConfig;
  readonly #controlDir: string;
  readonly #log: Log;
  readonly #pageUrl: string | undefined;
  #timer: NodeJS.Timeout | null = null;
  #round: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(options: {
    readonly store: ControlStore;
    readonly notify: NotifyConfig;
    /** The directory that receives the output of a failed command. */
    readonly controlDir: string;
    readonly log: Log;
    readonly pageUrl?: string | undefined;
  }) {
    this.#store = options.store;
    this.#notify = options.notify;
    this.#controlDir = options.controlDir;
    this.#log = options.log;
    this.#pageUrl = options.pageUrl;
  }

  start(): void {
    this.#round = this.#sendDue().finally(() => {
      if (!this.#stopped) this.#timer = setTimeout(() => this.start(), lookMs);
    });
  }

  /** Finishes the current delivery first, which has a short time-out. */
  async stop(): Promise<void> {
    this.#stopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    await this.#round;
  }

  async #sendDue(): Promise<void> {
    try {
      while (!this.#stopped) {
        const notice = await this.#store.notices.take();
        if (notice === null) return;
        await this.#sendOne(notice);
      }
    } catch (error) {
      // A store error. Retry shortly, for as long as the store is unavailable.
      this.#log(`notifications are delayed: ${messageOf(error)}`, {}, 'warn');
    }
  }

  async #sendOne(notice: StoredNotice): Promise<void> {
    try {
      await send(this.#notify, withLink(notice, this.#pageUrl), this.#controlDir);
    } catch (error) {
      const reason = messageOf(error);
      const againMs = await this.#store.notices.failed(notice.id, reason);
      const next = againMs === null ? 'giving up' : `retrying in ${againMs / 1000} s`;
      const line = `the notification about ${notice.subject} was not delivered (${next}): ${reason}`;
      this.#log(line, { subject: notice.subject, notice: notice.id }, 'warn');
      return;
    }
    await this.#store.notices.sent(notice.id);
  }
}

/**
 * Adds a link to the notification: to the report if the run has ended, and otherwise to the run's
 * screen.
 */
function withLink(notice: StoredNotice, pageUrl?: string): StoredNotice & { link?: string } {
  const { subject, run, totals } = notice;
  const [kind = '', ...names] = subject.split('/');
  if (pageUrl === undefined || run === undefined) return notice;
  const screen = kind === 'schedule' ? 'schedules' : `${kind}s/${names.join('/')}`;
  const path = totals ? `reports/${kind}/${encodeURIComponent(names.join('/'))}/${run}` : screen;
  return { ...notice, link: new URL(`#/${path}`, pageUrl).href };
}

async function send(notify: NotifyConfig, notice: StoredNotice, directory: string): Promise<void> {
  const timeoutMs = notify.timeoutSeconds * 1000;
  const body = JSON.stringify({ ...notice, text: chatText(notice.text) });
  if (!('exec' in notify)) return postWebhook(notify, { id: notice.id, body });
  const command = { exec: notify.exec, input: `${body}\n`, timeoutMs, env: withoutOwnSecrets() };
  const isShown = (): boolean => notify.showOutput === true;
  const terms = { directory, file: 'output/notify.log', machine: hostname(), isShown };
  await runOperatorCommand(command, terms).catch((cause: unknown) => {
    if (cause instanceof CommandTimedOut) {
      throw new Error(`the hook did not exit within ${timeoutMs} ms`, { cause });
    }
    throw cause;
  });
}

/**
 * A text may quote a user's reason, and most receivers show it in a chat. A space breaks up the
 * mentions and disguised links of Slack (`<!channel>`, `<https://…|…>`) and of Markdown.
 */
function chatText(text: string): string {
  return oneLine(text).replaceAll(
    /<(?=[!@#]|\w+:)|\](?=\()|(?<![a-z\d])@(?=(?:all|channel|everyone|here)\b)/gi,
    '$& ',
  );
}

/** The credentials for Temporal, PostgreSQL and the API. Other variables may be the hook's own. */
const ownSecrets = /^(TEMPORAL_(?!ADDRESS$|NAMESPACE$)|PG(PASS|SSL)|QUORUMSHIFT_.*(TOKEN|KEY))/;

export function withoutOwnSecrets(): Record<string, string> {
  const kept = Object.entries(process.env).filter(([name]) => !ownSecrets.test(name));
  return Object.fromEntries(kept.map(([name, value = '']) => [name, value]));
}
