/**
 * The Temporal server that `dev` and `migrate` own. It answers before it has fully started, and on
 * a busy machine may still exit then. A worker that is being created waits half a minute for its
 * server, but cannot be created a second time, so the server is restarted at the same address.
 */
import { fail } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import type { TemporalTarget } from '../temporal/temporal-target.ts';
import { lastWordsOf, startTemporalServer, type TemporalServerOptions } from './temporal-server.ts';

const mostRestarts = 2;

export interface RunningServer extends TemporalTarget {
  readonly uiUrl: string | null;
  /** Rejects when it ends before it is stopped, and is not restarted. */
  readonly failed: Promise<never>;
  /** The workers have been created, so an exit is a failure from now on. */
  endStartup?(): void;
  stop(): Promise<void>;
}

export async function startOwnServer(
  options: TemporalServerOptions,
  log: Log,
): Promise<RunningServer> {
  let current = startTemporalServer(options);
  const { address, namespace, uiUrl } = await current;
  const logFile = `${options.dbFile}.log`;
  let restartsLeft = mostRestarts;
  let isStopping = false;

  async function watch(): Promise<never> {
    for (; ; restartsLeft -= 1) {
      const { exited, pid } = await current;
      await exited;
      const said = await lastWordsOf(logFile);
      if (isStopping) return new Promise<never>(() => {});
      if (restartsLeft <= 0) {
        const reason = `the Temporal server that dev started (process ${pid}) has exited; see ${logFile}`;
        throw fail('temporal.unavailable', { address, reason });
      }
      log(
        `the Temporal server has exited while it started, and is restarting: ${said}`,
        {},
        'warn',
      );
      current = startTemporalServer({ ...options, port: Number(address.split(':')[1]) });
    }
  }

  const failed = watch();
  // There may be no waiter yet.
  failed.catch(() => {});
  return {
    address,
    namespace,
    uiUrl,
    failed,
    endStartup: () => {
      restartsLeft = 0;
    },
    stop: async () => {
      isStopping = true;
      await (await current.catch(() => null))?.stop();
    },
  };
}
