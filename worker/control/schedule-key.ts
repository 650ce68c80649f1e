/** Finds the schedules whose runs every machine would refuse, because their key is revoked. */
import { defaultPayloadConverter } from '@temporalio/common';
import type { temporal } from '@temporalio/proto';

import { keyId, orderKeys, type TrustedKey } from '../../control/signing/key-directory.ts';
import type { Signed } from '../../core/signed-orders.ts';
import { readOrders } from '../agent/orders/grants.ts';

export const scheduleKeyRemedy =
  'Sign it with the present key: run "quorumshift schedule update <schedule>" with its fleet, policy and selection.';

/**
 * Explains why machines would refuse a schedule's signature. Null if the schedule is not signed, or
 * its key is trusted.
 */
export function scheduleKeyProblem(
  schedule: temporal.api.schedule.v1.ISchedule | null | undefined,
  keys: readonly TrustedKey[],
): string | null {
  const [input] = schedule?.action?.startWorkflow?.input?.payloads ?? [];
  const order = ordersIn(input).find(({ key }) => !orderKeys(keys).includes(key));
  if (order === undefined) return null;
  return `its key ${keyId(order.key)} is revoked or not trusted, so machines will refuse its runs`;
}

function ordersIn(
  input: temporal.api.common.v1.IPayload | undefined,
): ReturnType<typeof readOrders> {
  try {
    const { signed = {} } = input ? defaultPayloadConverter.fromPayload<Signed>(input) : {};
    return readOrders(Object.values(signed));
  } catch {
    // The daily check reports this schedule, and the others must still be checked.
    return [];
  }
}
