/** Resumes a run as its status advises, which lifts the decisions that block it. */
import { formOf, type ResumeForm } from '../../../core/situation/commands.ts';
import type { Situation } from '../../../core/situation/situation.ts';
import { eventually } from './eventually.ts';

interface Runs<Name, Answer> {
  status(name: Name): Promise<{ readonly situation?: Situation }>;
  resume(name: Name, form: ResumeForm): Promise<Answer>;
}

export async function advisedForm<Name>(
  runs: Pick<Runs<Name, unknown>, 'status'>,
  name: NoInfer<Name>,
): Promise<ResumeForm> {
  return eventually('the advice to resume this run', async () => {
    const { next, subject } = (await runs.status(name)).situation ?? {};
    return next != null && next.subject === subject && formOf(next);
  });
}

export async function resumeAsAdvised<Name, Answer>(
  runs: Runs<Name, Answer>,
  name: NoInfer<Name>,
): Promise<Answer> {
  return runs.resume(name, await advisedForm(runs, name));
}

/** The arguments of the first command with `--lift` that a text prints. */
export function printedLift(text: string): string[] {
  const [, command] = /quorumshift\s([^"]*?--lift\s[\da-f,]{8,})/.exec(text) ?? [];
  if (command === undefined) throw new Error(`no --lift is printed in: ${text}`);
  return (command.split(/quorumshift\s/).at(-1) ?? '').split(/\s+/);
}
