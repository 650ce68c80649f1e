/** Reads the control plane's configuration file. */
import { controlConfigSchema, type ControlConfig } from '../schemas/control-config.ts';
import { readConfiguration } from '../schemas/parsing/configuration-file.ts';

/** @throws `config.invalid` with the position of the invalid field and its problem */
export function readControlConfig(file: string): Promise<ControlConfig> {
  return readConfiguration(file, controlConfigSchema);
}
