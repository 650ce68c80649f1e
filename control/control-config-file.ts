/** Reads the control plane's configuration file. */
import { controlConfigSchema, type ControlConfig } from '../schemas/control-config.ts';
import { readConfiguration } from '../schemas/parsing/configuration-file.ts';

/** @throws `config.invalid` saying where which field is wrong, and how */
export function readControlConfig(file: string): Promise<ControlConfig> {
  return readConfiguration(file, controlConfigSchema);
}
