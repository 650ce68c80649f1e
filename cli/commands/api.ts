/** `quorumshift api`: the HTTP API, over Temporal and the control plane's store. */

import { startApi, type RunningApi } from '../../api/start-api.ts';
import { readControlConfig } from '../../control/control-config-file.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import {
  controlConfigSchema,
  type ApiConfig,
  type ControlConfig,
} from '../../schemas/control-config.ts';
import { processLog, type LogFormat } from '../../worker/process-log.ts';
import { temporalTarget, type TemporalTarget } from '../../worker/temporal/temporal-connection.ts';
import { warnOfVariables } from '../../worker/temporal/temporal-variables.ts';
import { untilAvailable } from '../../worker/until-available.ts';
import { type TemporalOptions } from '../options/temporal-options.ts';
import { onStop } from '../stop-signals.ts';

interface ApiOptions extends TemporalOptions {
  readonly logFormat: LogFormat;
  readonly config?: string;
  readonly listen?: string;
  readonly tokens: boolean;
  readonly wait?: boolean;
}

export async function api(options: ApiOptions): Promise<void> {
  const { address, namespace, listen, tokens } = options;
  const target = temporalTarget({
    ...(address !== undefined && { address }),
    ...(namespace !== undefined && { namespace }),
  });
  const file =
    options.config === undefined
      ? controlConfigSchema.parse({})
      : await readControlConfig(options.config);
  const config = controlConfigSchema.parse({ ...file, api: overridden(file.api, listen, tokens) });
  const log = processLog('api', options.logFormat);
  warnOfVariables((text) => log(text, {}, 'warn'));
  const running = await untilAvailable({ ...options, log }, () => serveApi(target, config));
  const stopped = new Promise<void>((resolve) => onStop(() => resolve()));
  log(apiText(running.url, config.api));
  await stopped;
  await running.close();
}

export function overridden(config: ApiConfig, listen: string | undefined, tokens: boolean) {
  return {
    ...config,
    ...(listen !== undefined && { listen }),
    ...(!tokens && { authentication: 'off' as const }),
  };
}

interface ServedApi extends RunningApi {
  readonly store: ControlStore;
}

/**
 * Opens its own store, which is closed with the API.
 * @param logFile by default, it logs to standard output
 */
export async function serveApi(
  target: TemporalTarget,
  {
    controlDir,
    postgres,
    api: config,
    keyDir,
  }: Pick<ControlConfig, 'controlDir' | 'postgres' | 'api' | 'keyDir'>,
  logFile?: string,
): Promise<ServedApi> {
  const store = await openControlStore({ controlDir, postgres });
  try {
    const running = await startApi({ target, store, config, keyDir, logFile });
    return {
      url: running.url,
      store,
      close: async () => {
        await running.close();
        await store.close();
      },
    };
  } catch (error) {
    await store.close();
    throw error;
  }
}

export function apiText(url: string, { authentication }: ApiConfig): string {
  const ready = `the API${markers.ready} at ${url}, with its reference at ${url}/docs and the web page at ${url}/`;
  if (authentication === 'tokens') return ready;
  return `${ready}; NO TOKEN is required, so anyone who can connect has full access`;
}
