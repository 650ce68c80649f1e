/**
 * The facts about a migration that only the replica's machine knows, and their text in every
 * status. Pure.
 */
import type { Authored } from '../decisions/decision.ts';

/** A pause that was given on the machine, and is lifted only there (OPS-19). */
export interface LocalPause extends Authored {
  /** The command that lifts the pause. */
  readonly command: string;
}

/** The last attempt of a rescue, if it has failed (AVAIL-6). */
export interface FailedRescue {
  /** Why the rescue has failed. The text never quotes the output of a hook. */
  readonly reason: string;
  /** Whether the rescue will be tried again. If not, the node stays down until an operator acts. */
  readonly isRepeated: boolean;
}

export interface MachineNotes {
  readonly localPause?: LocalPause;
  readonly failedRescue?: FailedRescue;
}

/** The code of the refused step, and of the wait that follows. */
export const pausedLocally = 'replica.paused-locally';

/** Picks the notes from an object. Null if it has none. */
export function notesIn({ localPause, failedRescue }: MachineNotes = {}): MachineNotes | null {
  if (localPause === undefined && failedRescue === undefined) return null;
  return { ...(localPause && { localPause }), ...(failedRescue && { failedRescue }) };
}

export function withoutNotes<Noted extends MachineNotes>(
  noted: Noted,
): Omit<Noted, keyof MachineNotes> {
  const { localPause: _pause, failedRescue: _rescue, ...rest } = noted;
  return rest;
}

export function localPauseText({ by, reason }: Authored, what = 'it'): string {
  const why = reason === '' ? '' : `: ${reason}`;
  return `${by} paused ${what} on its machine, which binds only Quorumshift and not systemd${why}`;
}

export function liftText({ command }: LocalPause): string {
  return `run "${command}" on that machine`;
}

export function failedRescueText(name: string, { reason, isRepeated }: FailedRescue): string {
  const then = isRepeated
    ? `its agent repeats the rescue at intervals that grow from 15 seconds to five minutes, so run "quorumshift pause --local ${name}" on its machine before you repair it`
    : 'it stays down until an operator continues its migration';
  return `the rescue of ${name} has failed: ${reason}; ${then}`;
}

/** One clause for each note. */
export function noteTexts(name: string, { localPause, failedRescue }: MachineNotes): string[] {
  return [
    ...(localPause
      ? [`${localPauseText(localPause, name)}; to lift that, ${liftText(localPause)}`]
      : []),
    ...(failedRescue ? [failedRescueText(name, failedRescue)] : []),
  ];
}
