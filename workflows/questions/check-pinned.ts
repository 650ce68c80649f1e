import { storeCalls } from '../shared/store-calls.ts';

/** Checks that the control store has a pinned configuration. @throws `snapshot.unknown` */
export async function checkPinned({ snapshot }: { readonly snapshot: string }): Promise<void> {
  await storeCalls().readFleetPage({ snapshot, from: 0, limit: 1 });
}
