/** Says what an action does and to what, asks for what it needs, and shows the same command. */
import { useEffect, useId, useRef, useState } from 'preact/hooks';

import { isKeptCode } from '../../core/decisions/decision.ts';
import { notDurableText, resumedTexts } from '../../core/situation/sentences.ts';
import { bytesPerSecondOf } from '../../core/text/written-amounts.ts';
import { hasTakenEffect, type SentRequest } from '../../core/view/pending-request.ts';
import { sameStorage } from '../../core/view/rollout-policy.ts';
import { useChange, useTask } from '../answer.ts';
import { Refusal, type Schemas } from '../api.ts';
import { rules } from '../field-rules.ts';
import { SelectField, TextField } from '../parts/field.tsx';
import { Goal, rateText, type GoalShown } from '../parts/goal.tsx';
import { Refused } from '../parts/refused.tsx';
import {
  commandOf,
  effectText,
  isDangerous,
  requestOf,
  writtenRate,
  type Action,
  type ActionContext,
  type Given,
} from './definitions.ts';
import { shownResume } from './resume.ts';

type Accepted = Partial<Schemas['Accepted']>;

interface DialogOptions extends ActionContext {
  readonly name: string;
  readonly action: Action;
  /** The run no longer offers the action. */
  readonly isOutdated: boolean;
  /** The run as it is now. The other fields are from the moment when the dialog opened. */
  readonly present: ActionContext;
  readonly close: () => void;
  /** The server has accepted the request. */
  readonly done: (answer: string) => void;
  /** Only the control store has the request, or only the workflow. That must stay on the screen. */
  readonly kept: (answer: Refusal | string) => void;
}

export function ActionDialog(options: DialogOptions) {
  const { subject, name, action, goal, concerns, loses, isOutdated, close, done, kept } = options;
  const { proof = null, situation } = options;
  const dialog = useRef<HTMLDialogElement>(null);
  const title = useId();
  const send = useChange();
  const sending = useTask();
  const limit = goal?.bytesPerSecond ?? null;
  const [rateGiven, setRate] = useState(writtenRate(limit));
  const [part, setPart] = useState('');
  const [reason, setReason] = useState('');
  const [typed, setTyped] = useState('');
  useEffect(() => dialog.current?.showModal(), []);

  const rateProblem = rules.limit(rateGiven);
  const rate = rateProblem === null ? bytesPerSecondOf(rateGiven) : limit;
  const named = options.named?.[name] ?? {};
  const given: Given = { reason: reason.trim(), rate, part, proof, named };
  const isWhole =
    (action.loses === undefined || typed.trim() === subject.name) &&
    (action.reason !== 'required' || given.reason !== '') &&
    (action.asks !== 'part' || part !== '') &&
    !isOutdated;
  const resume =
    name === 'resume' && situation ? shownResume(subject, action, situation) : undefined;
  const request = resume?.requestOf(given) ?? requestOf(subject, name, given);
  const [sent, setSent] = useState<SentRequest | null>(null);
  const isOpenEnded = sent !== null && sending.refusal?.mayPass === true;
  const isInEffect = isOpenEnded && hasTakenEffect(sent, options, options.present);
  useEffect(() => {
    if (!isInEffect) return;
    close();
    done('it has taken effect');
  }, [isInEffect]);
  const submit = (event: Event) => {
    event.preventDefault();
    if (!isWhole || sending.isRunning) return;
    setSent({ action: name, reason: given.reason, form: resume?.form });
    sending.run(async () => {
      try {
        const { resumed, isDurable } = ((await send(request)).result ?? {}) as Accepted;
        close();
        if (isDurable === false) kept(notDurableText);
        done(resumed ? resumedTexts(resumed, 'accepted').join('; ') : 'accepted');
      } catch (error) {
        if (!(error instanceof Refusal) || !isKeptCode(error.problem?.code)) throw error;
        close();
        kept(error);
      }
    });
  };
  const isDecision = (action.role === 'approve' && action.asks !== 'part') || name === 'trigger';
  const held = options.whyWaits?.(name) ?? null;
  const shownProof = name === 'approve' && proof !== null ? <code>{proof.digest}</code> : null;

  return (
    <dialog ref={dialog} aria-labelledby={title} onClose={close}>
      <form onSubmit={submit}>
        <h2 id={title}>
          {resume && resume.subject !== subject ? action.label : `${action.label}: ${subject.name}`}
        </h2>
        <p>{effectText(action, goal)}</p>
        {held !== null && (
          <p class="callout tone-held">It is accepted, but then waits, because {held}.</p>
        )}
        {action.loses !== undefined && (
          <p class="callout tone-failed">
            <strong>This cannot be undone.</strong> {name === 'complete' && loses} {action.loses}
          </p>
        )}
        {isDecision && goal !== undefined && (
          <div class="concerns">
            {part === '' && concerns?.[name]}
            <Goal
              summary={name === 'rollback' ? reversed(goal) : goal}
              more={{ Proof: shownProof }}
            />
          </div>
        )}
        {action.asks === 'rate' && (
          <TextField
            label="Limit per second"
            hint={`The current limit is ${rateText(limit)}. Enter a size such as 50MiB, or none.`}
            required
            problem={rateProblem}
            value={rateGiven}
            set={setRate}
          />
        )}
        {action.asks?.startsWith('part') && <PartField {...options} value={part} set={setPart} />}
        {request.body !== undefined && (
          <TextField
            label={action.reason === 'required' ? 'Reason' : 'Reason (optional)'}
            required={action.reason === 'required'}
            value={reason}
            set={setReason}
          />
        )}
        {action.loses !== undefined && (
          <TextField label={`Type ${subject.name} to confirm`} value={typed} set={setTyped} />
        )}
        <p class="command">
          <span class="hidden">Equivalent command: </span>
          <code>{resume?.command ?? commandOf(subject, name, given)}</code>
        </p>
        {isOutdated && !sending.isRunning && (
          <p class="callout tone-held" role="alert">
            The state has changed since you opened this dialog, and this is no longer possible.
          </p>
        )}
        {sending.refusal !== null && <Refused refusal={sending.refusal} />}
        <div class="buttons">
          <button
            type="submit"
            class={isDangerous(action) ? 'main danger' : 'main'}
            disabled={!isWhole || sending.isRunning}
          >
            {sending.isRunning ? 'Sending …' : action.label}
          </button>
          <button type="button" onClick={() => dialog.current?.close()}>
            Close
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** A rollback goes from the target to the source. */
function reversed(goal: GoalShown): GoalShown {
  const { from, to } = goal;
  return from === null || to === null || to === sameStorage
    ? goal
    : { ...goal, from: to, to: from };
}

/** The member or cluster that the action is about. */
function PartField({
  subject,
  name,
  action,
  parts,
  hasMoreParts = false,
  value,
  set,
}: DialogOptions & { readonly value: string; readonly set: (part: string) => void }) {
  const label = subject.kind === 'fleet' ? 'Cluster' : 'Member';
  const names = parts?.[name] ?? [];
  if (hasMoreParts) {
    const hint = 'The list has only the first clusters. You can type the name of any other.';
    return <TextField {...{ label, value, set, hint }} required suggestions={names} />;
  }
  const none = ['', action.asks === 'part' ? 'Choose one' : 'All members'] as const;
  const choices = [none, ...names.map((one) => [one, one] as const)];
  return <SelectField<string> {...{ label, value, set }} options={choices} />;
}
