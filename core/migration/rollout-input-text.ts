/** The text whose digest identifies a cluster rollout. Pure. */
import { canonicalJson } from '../text/canonical-json.ts';

/** Canonical JSON of everything but the requester, who does not make it a different rollout. */
export function rolloutText({
  requestedBy: _who,
  ...meant
}: {
  readonly requestedBy: string;
}): string {
  return canonicalJson(meant);
}
