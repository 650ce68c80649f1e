/** Long-running processes: `quorumshift dev`, `agent` and `control`. */

import { readControlConfig } from '../../control/control-config-file.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import { loadEngines } from '../../storage/families/load-engines.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { runAgent } from '../../worker/agent/run-agent.ts';
import { createControlWorker } from '../../worker/control/control-worker.ts';
import { createStoreWorker } from '../../worker/control/store-worker.ts';
import { defaultAddress, devKeyDir, noteDev } from '../../worker/dev/dev-discovery.ts';
import { withDevKeys } from '../../worker/dev/dev-keys.ts';
import { serveHealth, type Listen } from '../../worker/health-server.ts';
import { processLog, type LogFormat } from '../../worker/process-log.ts';
import { temporalTarget } from '../../worker/temporal/temporal-connection.ts';
import { connectWorker } from '../../worker/temporal/worker-connection.ts';
import { untilAvailable } from '../../worker/until-available.ts';
import { type TemporalOptions } from '../options/temporal-options.ts';
import { interruptedCode, onStop } from '../stop-signals.ts';

interface ControlOptions extends TemporalOptions {
  readonly logFormat: LogFormat;
  readonly config?: string;
  readonly store: boolean;
  readonly listen?: Listen;
  readonly keyDir?: string;
  readonly metricsPort?: number;
  readonly wait?: boolean;
}

interface ProcessOptions extends TemporalOptions {
  readonly logFormat: LogFormat;
  readonly config: string;
  readonly controlConfig?: string;
  readonly listen?: Listen;
  readonly metricsPort?: number;
  readonly wait?: boolean;
  readonly port: number;
  readonly uiPort: number;
  readonly apiPort: number;
  readonly tokens: boolean;
}

export async function dev(options: ProcessOptions): Promise<void> {
  // During startup there is nothing to drain.
  let stop = (): void => process.exit(interruptedCode);
  onStop(() => stop());
  const log = processLog('dev', options.logFormat);
  // Not imported at the top, because every agent would then load the API into memory.
  const { apiText, overridden, serveApi } = await import('./api.ts');
  const { devControlConfig, startDev } = await import('../../worker/dev/dev.ts');
  const { keepChecking } = await import('../../client/health/keep-checking.ts');
  const config = await readAgentConfig(options.config);
  const configured =
    options.controlConfig === undefined
      ? devControlConfig(config)
      : await readControlConfig(options.controlConfig);
  const { port, uiPort, logFormat } = options;
  const environment = await startDev({
    config,
    control: configured,
    log,
    logFormat,
    port,
    uiPort,
    onServer: ({ address, namespace }, keyDir) => {
      const { host, stateDir } = config;
      const { controlDir, postgres } = configured;
      const keys = keyDir === undefined ? undefined : { keyDir, namespace };
      const note = { pid: process.pid, address, host, stateDir, controlDir, postgres, keys };
      process.once('exit', noteDev(note));
    },
  });
  const { keyDir } = environment;
  const controlConfig = { ...configured, ...(keyDir && { keyDir }) };
  const checking = new AbortController();
  void keepChecking({ target: environment, config: controlConfig, log, signal: checking.signal });
  try {
    const listen = `127.0.0.1:${options.apiPort}`;
    const api = overridden(controlConfig.api, listen, options.tokens);
    const served = await serveApi(environment, { ...controlConfig, api });
    const stopped = new Promise<void>((resolve) => (stop = resolve));
    const { address, namespace } = environment;
    log(`Temporal is at ${address}`);
    if (address !== defaultAddress || namespace !== 'default') {
      const variables = `TEMPORAL_ADDRESS=${address} TEMPORAL_NAMESPACE=${namespace}`;
      log(`for commands in another shell: export ${variables}`);
    }
    if (environment.uiUrl !== null) log(`Temporal UI: ${environment.uiUrl}`);
    log(apiText(served.url, api));
    const page = api.authentication === 'off' ? null : await pageToken(served.store);
    if (page !== null) log(`web page, signed in: ${served.url}/#token=${page.secret}`);
    await Promise.race([stopped, environment.ended]);
    await page?.revoke();
    await served.close();
  } finally {
    checking.abort();
    await environment.stop();
  }
}

/** For the user who runs `dev`, and may do everything on its machine anyway. */
async function pageToken(store: ControlStore) {
  const { processToken } = await import('./token.ts');
  const reason = 'for the web page, while dev runs';
  return processToken(store, { name: 'dev-page', role: 'admin', reason });
}

export async function agent(options: ProcessOptions): Promise<void> {
  const log = processLog('agent', options.logFormat);
  const target = targetOf(options);
  const written = await readAgentConfig(options.config);
  const keyDir = devKeyDir(target);
  const config = keyDir === undefined ? written : await withDevKeys(written, keyDir);
  await loadEngines();
  const { listen, metricsPort, wait } = options;
  await runAgent({ config, target, log, listen, metricsPort, wait }, onStop);
}

export async function control(options: ControlOptions): Promise<void> {
  // During startup there is nothing to drain, and the SDK's own handler would swallow the signal.
  let stop = (): void => process.exit();
  onStop(() => stop());
  const log = processLog('control', options.logFormat);
  const target = targetOf(options);
  const config = options.config === undefined ? null : await readControlConfig(options.config);
  const { keepChecking } = await import('../../client/health/keep-checking.ts');
  const health = await serveHealth(options);
  const patience = { wait: options.wait, log };
  const connection = await untilAvailable(patience, () =>
    connectWorker(target, log, health?.sdkPort),
  );
  const keyDir = options.keyDir || (config?.keyDir ?? devKeyDir(target));
  const worker = await createControlWorker({
    ...target,
    connection,
    log,
    isStoreless: !options.store,
    keyDir,
  });
  const store =
    config === null
      ? null
      : await untilAvailable(patience, () =>
          createStoreWorker({
            ...target,
            connection,
            config: { ...config, ...(keyDir && { keyDir }) },
            log,
          }),
        );
  health?.watch({ connection, namespace: target.namespace });
  log(`control worker${markers.ready}${config === null ? '' : ', with the store'}`);
  const stopped = new AbortController();
  if (config !== null) void keepChecking({ target, config, log, signal: stopped.signal });
  stop = () => {
    stopped.abort();
    worker.shutdown();
    store?.shutdown();
  };
  await Promise.all([worker.run(), store?.run()]);
  health?.close();
  await connection.close();
}

function targetOf({ address, namespace }: TemporalOptions) {
  return temporalTarget({
    ...(address !== undefined && { address }),
    ...(namespace !== undefined && { namespace }),
  });
}
