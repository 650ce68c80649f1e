/** What the registry holds about an error, and the kinds of error that its entries share. */
import { adviceText, type Advice, type Occasion, type Reader } from '../text/advice.ts';

export interface ErrorDefinition {
  /** Template; every `{name}` is required in {@link fail}'s details. */
  readonly message: string;
  /** Whether the same call may succeed later without anyone changing anything. */
  readonly retryable: boolean;
  readonly httpStatus: number;
  readonly exitCode: number;
  /** What the operator does next. */
  readonly remedy: string;
  /** The parts of `remedy`, if it depends on the reader. */
  readonly advice?: readonly Advice[];
}

export function advising(...advice: Advice[]): Pick<ErrorDefinition, 'remedy' | 'advice'> {
  return { remedy: adviceText(advice, 'installed'), advice };
}

export function remedyFor(
  { remedy, advice = [remedy] }: ErrorDefinition,
  reader: Reader,
  occasion?: Occasion,
): string {
  return adviceText(advice, reader, occasion);
}

/** For somebody who has tried to pause a member that has no migration. */
export const holdUnbegun =
  'To hold a member whose turn has not come, run "quorumshift cluster pause <cluster>" or "quorumshift freeze create --cluster <cluster> --reason <text>".';

/** Process exit codes of the command line; documented in docs/reference/errors.md. */
export const exitCodes = {
  ok: 0,
  unexpected: 1,
  usage: 2,
  refused: 3,
  notEquivalent: 4,
  corrupt: 5,
  busy: 6,
  unreachable: 7,
  needsOperator: 8,
  rolledBack: 9,
  abandoned: 10,
  partly: 11,
  timedOut: 12,
  missed: 13,
  holdKept: 14,
  holdNotOnMachine: 15,
  differences: 16,
} as const;

export const refused = { retryable: false, httpStatus: 409, exitCode: exitCodes.refused } as const;
export const needsOperator = { ...refused, exitCode: exitCodes.needsOperator } as const;
export const invalid = { retryable: false, httpStatus: 400, exitCode: exitCodes.usage } as const;
export const corrupt = { retryable: false, httpStatus: 422, exitCode: exitCodes.corrupt } as const;
export const away = { retryable: true, httpStatus: 503, exitCode: exitCodes.unreachable } as const;
export const busy = { retryable: true, httpStatus: 423, exitCode: exitCodes.busy } as const;
