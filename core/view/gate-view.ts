/** The texts about gates that the commands and the page share. Pure. */
import {
  gateMoments,
  type GateAnswer,
  type GateMoment,
  type GateNames,
  type GatePass,
  type GateRecord,
  type WithGates,
} from '../gates/gates.ts';

export const momentTexts: Readonly<Record<GateMoment, string>> = {
  beforeCluster: 'before the cluster',
  beforeMember: 'before a member',
  soak: 'in the soak',
  beforeFinalize: 'before finalize',
};

/** Such as `fail, value 0.2: above the maximum of 0.01`. */
export function answerText({ answer, value, reason }: GateAnswer): string {
  const measured = value === null ? '' : `, value ${Number(value.toPrecision(6))}`;
  return `${answer}${measured}${reason === '' ? '' : `: ${reason}`}`;
}

/** Such as `12 passed, 3 failed, 0 unknown`. */
export function countsText({ passes, fails, unknowns }: GateRecord): string {
  return `${passes} passed, ${fails} failed, ${unknowns} unknown`;
}

/**
 * Returns the end of the soak, which gates may postpone beyond the end of the probes. Null while
 * the run waits for a gate.
 */
export function withGatedEnd(
  endsMs: number | null,
  { gates, waiting }: WithGates & { readonly waiting: { kind: string; endsMs?: number } | null },
): number | null {
  if (gates === undefined || endsMs === null) return endsMs;
  return waiting?.kind === 'gate' ? null : Math.max(endsMs, waiting?.endsMs ?? 0);
}

export function passText({ gate, by, reason }: GatePass): string {
  return `${by} has let the run pass the gate "${gate}": ${reason}`;
}

export function gateSettings(names: GateNames = {}): { name: string; value: string }[] {
  return gateMoments.flatMap((moment) =>
    (names[moment] ?? []).map((gate) => ({
      name: 'gate',
      value: `${gate} ${momentTexts[moment]}`,
    })),
  );
}
