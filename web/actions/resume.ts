/** The resume that the page sends. It does only what its dialog has said (OPS-16). */
import { formOf, resumeCommand, subjectText } from '../../core/situation/commands.ts';
import { standingText } from '../../core/situation/sentences.ts';
import type { Situation } from '../../core/situation/situation.ts';
import { requestOf, type Given, type Subject } from './definitions.ts';

interface ShownResume {
  readonly says: string;
  readonly command: string;
  readonly request: { readonly path: string; readonly body: object };
}

export function shownResume(situation: Situation, given: Given): ShownResume {
  const next = situation.next ?? { subject: situation.subject, lift: [] };
  const form = formOf(next);
  const [kind, ...names] = next.subject.split('/');
  const { path, body } = requestOf({ kind, name: names.join('/') } as Subject, 'resume', given);
  const lifted = situation.holds.filter(({ id }) => form.lift?.includes(id));
  const lifts = lifted.map((hold) => standingText(hold)).join('; ');
  const says = form.ifInterrupted
    ? `Continues ${subjectText(next.subject)}, and keeps every pause or stop.`
    : `Retries what failed, and lifts ${lifts === '' ? 'no pause' : `only this: ${lifts}`}.`;
  const request = { path, body: { ...body, ...form } };
  return { says, command: resumeCommand(next.subject, form), request };
}
