import type { Refusal } from '../api.ts';
import { Loading } from './panel.tsx';
import { Refused } from './refused.tsx';

/** What a page is before its first state, or in place of it. */
export function NotYet({
  name,
  refusal,
}: {
  readonly name: string;
  readonly refusal: Refusal | null;
}) {
  return (
    <>
      <nav class="way" aria-label="Breadcrumb">
        <a href="#/">Overview</a>
      </nav>
      <div class="page-head">
        <h1>{name}</h1>
      </div>
      {refusal === null ? <Loading /> : <Refused refusal={refusal} />}
    </>
  );
}
