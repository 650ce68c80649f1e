/**
 * Finds Temporal's address from its own environment variables and profiles (TEMPORAL_ADDRESS, …),
 * without loading its large client.
 */
import { fail, messageOf } from '../../core/errors.ts';
import { defaultAddress } from '../dev/dev-discovery.ts';
import { connectConfig } from './connect-config.ts';
import { tlsHint } from './temporal-variables.ts';

export interface TemporalTarget {
  readonly address: string;
  readonly namespace: string;
}

/**
 * Returns the address and namespace of the Temporal server, from Temporal's environment variables
 * and profiles. `overrides`, such as options of the command line, take precedence.
 */
export function temporalTarget(overrides: Partial<TemporalTarget> = {}): TemporalTarget {
  const { connectionOptions, namespace } = connectConfig();
  return {
    address: overrides.address ?? connectionOptions.address ?? defaultAddress,
    namespace: overrides.namespace ?? namespace ?? 'default',
  };
}

export function unavailable(address: string, cause: unknown): Error {
  const reason = `${messageOf(cause)}${tlsHint()}`;
  return fail('temporal.unavailable', { address, reason }, { cause });
}

export function unanswered(address: string, withinMs: number): Error {
  const seconds = Math.round(withinMs / 100) / 10;
  return unavailable(address, new Error(`no answer within ${seconds} s`));
}
