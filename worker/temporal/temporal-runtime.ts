/**
 * The SDK's own log lines: warnings and errors only, so that ours can be read. Most of our workers
 * run either workflows or activities: that one has none of the other is no warning.
 */
import { DefaultLogger, Runtime } from '@temporalio/worker';

import { fail, messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';

/** The second: who asked for a status did not wait for the answer. */
const needless = /^No (workflows|activities) registered|^Query not found/;

export function sdkLogger(log: Log): DefaultLogger {
  let last = '';
  return new DefaultLogger('WARN', ({ level, message, meta }) => {
    if (needless.test(message)) return;
    // While a server is away, each of a dozen pollers says the same at the same time.
    const line = `temporal ${level}: ${message} ${JSON.stringify(meta ?? {})}`;
    const isRepeated = meta?.['sdkComponent'] === 'core' && line === last;
    last = line;
    if (isRepeated) return;
    log(line, {}, level === 'ERROR' ? 'error' : 'warn');
  });
}

let installed = false;

/**
 * Once per process, before the first connection of a worker.
 * @param log what the SDK has to say goes there, too
 * @param metricsPort of 127.0.0.1, where Prometheus finds the SDK's metrics
 * @throws `metrics.not-served`
 */
export function installRuntime(log: Log, metricsPort?: number): void {
  if (installed) return;
  installed = true;
  const bindAddress = `127.0.0.1:${metricsPort}`;
  const metrics = {
    prometheus: { bindAddress, countersTotalSuffix: true, useSecondsForDurations: true },
  };
  try {
    Runtime.install({
      logger: sdkLogger(log),
      telemetryOptions: {
        // Else the native part of the SDK prints by itself, whatever the log's format.
        logging: { forward: {} },
        ...(metricsPort !== undefined && { metrics }),
      },
    });
  } catch (cause) {
    if (metricsPort === undefined) throw cause;
    const reason = messageOf(cause);
    throw fail('metrics.not-served', { address: bindAddress, reason }, { cause });
  }
}
