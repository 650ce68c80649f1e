/** Continues an abandoned run as its status advises. */
import { formOf, type ResumeForm } from '../../../core/situation/commands.ts';
import type { Situation } from '../../../core/situation/situation.ts';

interface Runs<Name, Answer> {
  status(name: Name): Promise<{ readonly situation?: Situation }>;
  resume(name: Name, form: ResumeForm): Promise<Answer>;
}

export async function undoAbandon<Name, Answer>(
  runs: Runs<Name, Answer>,
  name: NoInfer<Name>,
): Promise<Answer> {
  const { situation } = await runs.status(name);
  return runs.resume(name, formOf(situation?.next ?? {}));
}
