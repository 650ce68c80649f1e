import type { Refusal } from '../api.ts';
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
      <h1>{name}</h1>
      {refusal === null ? <p role="status">Loading …</p> : <Refused refusal={refusal} />}
    </>
  );
}
