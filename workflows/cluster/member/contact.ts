/** Whether the workflow of a member's migration runs and answers. */

export class Contact {
  /** `asked`: it was found running, and has not reported yet. `lost`: none runs. */
  state: 'none' | 'started' | 'asked' | 'heard' | 'lost' = 'none';
  /** When it was heard from, started or asked. */
  sinceMs = 0;
  /** How many queries went unanswered. */
  tries = 0;
  /** True if the binding record has no open migration, so only the outcome is awaited. */
  awaitsOutcome = false;
}

export function noteStarted(contact: Contact): void {
  Object.assign(contact, { state: 'started', sinceMs: Date.now(), tries: 0 });
}

export function noteAsked(contact: Contact, state: 'asked' | 'heard' | 'lost'): void {
  Object.assign(contact, { state, sinceMs: Date.now(), tries: contact.tries + 1 });
}

/** Any report ends the silence, also an outdated one. */
export function endSilence(contact: Contact, nowMs: number): void {
  contact.sinceMs = nowMs;
}

export function noteHeard(contact: Contact, hasEnded: boolean): void {
  if (hasEnded || !contact.awaitsOutcome) Object.assign(contact, { state: 'heard', tries: 0 });
}

export function stopAsking(contact: Contact): void {
  contact.state = 'heard';
}

export function askAtOnce(contact: Contact): void {
  contact.sinceMs = 0;
}

export function noteLost(contact: Contact): void {
  contact.state = 'lost';
}

export function awaitOnlyOutcome(contact: Contact, hasEnded: boolean): void {
  contact.awaitsOutcome = hasEnded;
}
