/**
 * Limits the SDK's log to warnings and errors, so that Quorumshift's own lines stay readable. Most
 * workers run either workflows or activities, so the lack of the other kind is not worth a warning.
 */
import { DefaultLogger, Runtime } from '@temporalio/worker';

import { fail, messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';

/** The second message means that the caller of a status query did not wait for the response. */
const needless = /^No (workflows|activities) registered|^Query not found/;

export function sdkLogger(log: Log): DefaultLogger {
  let last = '';
  return new DefaultLogger('WARN', ({ level, message, meta }) => {
    if (needless.test(message)) return;
    // While a server is down, a dozen pollers log the same message at the same time.
    const line = `temporal ${level}: ${message} ${JSON.stringify(meta ?? {}, withMessages)}`;
    const isRepeated = meta?.['sdkComponent'] === 'core' && line === last;
    last = line;
    if (isRepeated) return;
    log(line, {}, level === 'ERROR' ? 'error' : 'warn');
  });
}

/** JSON would show an error as `{}`. */
function withMessages(_key: string, value: unknown): unknown {
  return value instanceof Error ? value.message : value;
}

let installed = false;

/**
 * Once per process, before the first connection of a worker.
 * @param log also receives the SDK's messages
 * @param metricsPort the port on 127.0.0.1 where Prometheus finds the SDK's metrics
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
        // Otherwise the SDK's native core prints directly, whatever the log's format.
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
