/** Chooses between the credentials of the options, of the operator's shell, and of the machines. */
import type { Log } from '../../core/log.ts';
import { clientSettings, variableInUse } from '../../core/raft/client-settings.ts';
import type { ProgramName } from '../../core/raft/programs.ts';
import type { Job, Question, Secrets } from '../../remote/contract.ts';
import type { Machines } from '../../remote/machines.ts';
import { shellCredentials } from '../../remote/shell-credentials.ts';
import { overridesOf, type MigrateOptions } from './options.ts';

export interface GivenCredentials {
  readonly program: ProgramName;
  /** From the options. */
  readonly secrets: Secrets;
  readonly say: Log;
}

/** For a new migration. */
export async function firstSecrets({ program, secrets, say }: GivenCredentials): Promise<Secrets> {
  const usual = await shellCredentials(program, secrets);
  if (usual.sources.length > 0) say(`using ${usual.sources.join(', ')}`);
  return { ...usual.secrets, ...secrets };
}

/**
 * For an open migration. The shell may be set up for another cluster by now, so its credentials
 * replace the stored ones only if those are refused and these work.
 */
export async function renewSecrets(
  machines: Machines,
  job: Job,
  { program, secrets, say }: GivenCredentials,
): Promise<void> {
  // A machine without the job was reverted, and has just got the shell's credentials.
  const keep = (kept: Secrets) =>
    machines.each(async (link) => link.job && link.call('keepSecrets', kept));
  await keep(secrets);
  const kinds = (await machines.records(job.rollout)).map(({ condition }) => condition.kind);
  if (!kinds.includes('denied')) return;
  const isAccepted = async (offer: Secrets): Promise<boolean> =>
    (await machines.each(async (link) => link.job && link.call('acceptsSecrets', offer))).includes(
      true,
    );
  const usual = await shellCredentials(program, secrets);
  if (usual.sources.length === 0 || (await isAccepted({}))) return;
  say(`the stored credentials are refused; trying ${usual.sources.join(', ')}`);
  const { tokenFile, ...tls } = usual.secrets;
  for (const offer of [tokenFile === undefined ? {} : { tokenFile }, tls, usual.secrets]) {
    if (!(await isAccepted(offer))) continue;
    await keep(offer);
    return say('they work, and replace the stored ones');
  }
  say('they are refused too, and were not kept');
}

/** @param names the server's, and its SSH host */
export function questionOf(
  options: MigrateOptions & { readonly program: ProgramName },
  ...names: string[]
): Question {
  const { program, caFile, enrolledAs } = options;
  const usualName = process.env[variableInUse(clientSettings[program].serverName, process.env)];
  return {
    program,
    isCaBinding: caFile !== undefined,
    ...(usualName && { usualName }),
    ...(enrolledAs && { enrolledAs }),
    ...overridesOf(options, ...names),
  };
}
