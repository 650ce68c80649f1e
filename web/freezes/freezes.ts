/** The freezes as the server has last listed them. The banner asks, and their page shares them. */
import { signal } from '@preact/signals';

import { answered, calls, type Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';

/** Null until the server has answered. A later failure leaves the last list in place. */
export const freezes = signal<readonly Schemas['Freeze'][] | null>(null);

/** In which their times are shown: the one that was last entered, because a freeze stores none. */
export const freezeZone = signal(ownTimeZone);

/** @throws {Refusal} */
export async function readFreezes(): Promise<void> {
  freezes.value = (await answered(calls.GET('/v1/freezes'))).items;
}
