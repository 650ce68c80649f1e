/** What the checks of a group must know about the programs that have a built-in adapter. Pure. */

export const programNames = ['consul', 'nomad', 'vault'] as const;

export type ProgramName = (typeof programNames)[number];

interface ProgramTraits {
  /**
   * A server does not report whether its configuration is committed. It is if all servers have the
   * same one, so they are compared.
   */
  readonly hidesChanges: boolean;
  /** Autopilot removes a server that is down from the group, and adds it again when it is back. */
  readonly removesStopped: boolean;
  /** A server runs no Raft until it is unsealed, so its probe passes before it has rejoined. */
  readonly startsSealed: boolean;
}

const traits: Readonly<Record<ProgramName, ProgramTraits>> = {
  consul: { hidesChanges: true, removesStopped: true, startsSealed: false },
  nomad: { hidesChanges: true, removesStopped: true, startsSealed: false },
  vault: { hidesChanges: false, removesStopped: false, startsSealed: true },
};

export function hasTrait(
  view: { readonly program?: ProgramName } | null,
  trait: keyof ProgramTraits,
): boolean {
  return view?.program !== undefined && traits[view.program][trait];
}
