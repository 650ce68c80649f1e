/** `quorumshift host`: the storage host of this machine. */

import { exitCodes } from '../../core/error-registry.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import { loadEngines } from '../../storage/families/load-engines.ts';
import { processLog, type LogFormat } from '../../worker/process-log.ts';
import { onStop } from '../stop-signals.ts';

interface HostOptions {
  readonly config: string;
  readonly logFormat: LogFormat;
  readonly init?: boolean;
}

export async function host({ config: file, logFormat, init = false }: HostOptions): Promise<void> {
  const [
    { StorageHost },
    { compileEarly },
    { hostConfigSchema },
    { readConfiguration },
    storage,
    layer,
  ] = await Promise.all([
    import('../../host/storage-host.ts'),
    import('../../host/early-compilation.ts'),
    import('../../schemas/host-config.ts'),
    import('../../schemas/parsing/configuration-file.ts'),
    import('../../storage/families/registry.ts'),
    import('../../storage/files/node-file-layer.ts'),
  ]);
  const config = await readConfiguration(file, hostConfigSchema);
  const log = processLog('host', logFormat);
  if (init) {
    const { initializeState } = await import('../../host/handover/initialize-state.ts');
    await initializeState(layer.nodeFileLayer, config);
    log(`the state directory ${config.stateDir} is initialized`);
    return;
  }
  await loadEngines();
  const running = await StorageHost.start({
    config,
    log,
    files: layer.nodeFileLayer,
    families: await storage.loadFamilies(config.familyModules),
  });
  compileEarly();
  onStop(async () => {
    const late = await running.stop();
    // Unclosed replicas and connections would keep the process from exiting.
    process.exit(late.length > 0 ? exitCodes.unexpected : exitCodes.ok);
  });
  log(`storage host${markers.ready} at ${config.socket}`);
}
