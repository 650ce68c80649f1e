/** How messages name a run, and the command that resumes it. Pure. */

/**
 * Restricts a resume to continuing an interrupted run, or to lifting holds. With neither field, the
 * resume continues the run, and lifts only its caller's own pause of it.
 */
export interface ResumeForm {
  /** Only continues an interrupted run, and does not change a running run. */
  readonly ifInterrupted?: boolean;
  /** Lifts only the holds with these ids. The resume is refused if any other hold stands. */
  readonly lift?: readonly string[];
}

/** Copies only the fields of {@link ResumeForm} from a call's options. */
export function formOf({ ifInterrupted, lift }: ResumeForm = {}): ResumeForm & { lift?: string[] } {
  return { ...(ifInterrupted && { ifInterrupted }), ...(lift && { lift: [...lift] }) };
}

/** Names a run in a message, as `kv/n1`, `cluster kv` or `fleet prod`. */
export function subjectText(workflowId: string): string {
  return workflowId.startsWith('replica/')
    ? workflowId.slice('replica/'.length)
    : workflowId.replace('/', ' ');
}

export function resumeCommand(
  workflowId: string,
  { ifInterrupted, lift }: ResumeForm = {},
): string {
  const [kind, ...names] = workflowId.split('/');
  const plain = `quorumshift ${kind === 'replica' ? '' : `${kind} `}resume ${names.join('/')}`;
  if (ifInterrupted === true) return `${plain} --if-interrupted`;
  return lift === undefined ? plain : `${plain} --lift ${lift.join(',') || 'none'}`;
}

/**
 * The command for a request that ends a wait. If the request is a resume, the command retries what
 * failed and lifts no hold, because somebody may pause the run between the advice and the command.
 */
export function answerCommand(workflowId: string, request: string): string {
  const [kind, ...names] = workflowId.split('/');
  if (request === 'resume') return resumeCommand(workflowId, { lift: [] });
  return `quorumshift ${kind === 'replica' ? '' : `${kind} `}${request} ${names.join('/')}`;
}
