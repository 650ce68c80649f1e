import type { Refusal } from '../api.ts';
import { Loading } from './panel.tsx';
import { Refused } from './refused.tsx';

/** What a page shows in place of the inventory. */
export function NoInventory({ refusal }: { readonly refusal: Refusal | 'missing' | null }) {
  if (refusal === null) return <Loading />;
  if (refusal !== 'missing' && refusal.problem?.status !== 404)
    return <Refused refusal={refusal} />;
  return (
    <p class="calm">
      No inventory is stored. <code>quorumshift inventory put</code> sets it.
    </p>
  );
}
