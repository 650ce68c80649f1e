/** The resume that the page sends. It does only what its dialog has said (OPS-16). */
import { rolloutIdOf } from '../../core/ids.ts';
import {
  formOf,
  resumeCommand,
  subjectText,
  type ResumeForm,
} from '../../core/situation/commands.ts';
import { standingText } from '../../core/situation/sentences.ts';
import { abandonsToUndo, type Situation } from '../../core/situation/situation.ts';
import { requestOf, type Action, type Given, type Subject } from './definitions.ts';

interface ShownResume {
  /**
   * The run that the resume is sent to, which may be a parent or a part of the run on the screen.
   */
  readonly subject: Subject;
  readonly action: Action;
  readonly command: string;
  readonly form: ResumeForm;
  readonly requestOf: (given: Given) => { readonly path: string; readonly body: object };
}

export function shownResume(shown: Subject, plain: Action, situation: Situation): ShownResume {
  const { approval } = situation;
  const next = situation.next ?? { subject: situation.subject, lift: [], approval };
  const form = formOf(next);
  const isOwn = next.subject === situation.subject;
  const subject = isOwn ? shown : relatedSubject(shown, next.subject);
  const lifted = situation.holds.filter(({ id }) => form.lift?.includes(id));
  const lifts = lifted.map((hold) => standingText(hold)).join('; ');
  const name = subjectText(next.subject);
  const undoes = abandonsToUndo(situation).length > 0 ? ` It undoes this: ${lifts}.` : '';
  const does =
    form.ifInterrupted || undoes !== ''
      ? `Continues ${name}, and keeps every pause or stop.${undoes}`
      : `Retries what failed in ${name}, and lifts ${lifts === '' ? 'no pause' : `only this: ${lifts}`}.`;
  const undone = (situation.decided ?? [])
    .filter(({ id }) => form.lift?.includes(id))
    .map(
      (one) =>
        ` It migrates ${subjectText(one.subject)} again, and so undoes this: ${standingText(one)}.`,
    );
  const says = does + undone.join('');
  const label = isOwn ? plain.label : `${plain.label} ${name}`;
  return {
    subject,
    action: { ...plain, label, says, role: next.approval === null ? plain.role : 'approve' },
    form,
    command: resumeCommand(next.subject, form),
    requestOf: (given) => {
      const { path, body } = requestOf(subject, 'resume', given);
      return { path, body: { ...body, ...form } };
    },
  };
}

/**
 * Builds the subject of a parent or a part of the shown run. A fleet and its clusters share one id,
 * which is a part of their members' ids.
 */
function relatedSubject(shown: Subject, workflowId: string): Subject {
  const [kind, ...names] = workflowId.split('/');
  const rolloutId = shown.kind === 'replica' ? rolloutIdOf(shown.id ?? '') : shown.id;
  return { kind, name: names.join('/'), id: kind === 'replica' ? null : rolloutId } as Subject;
}
