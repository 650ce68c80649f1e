/**
 * `quorumshift enroll`: surveys a cluster's machines, plans the changes that they need, asks once,
 * and applies the plan. The command keeps no progress, so a repeated run is like any other.
 */
import { exitCodes } from '../../core/error-registry.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { clientSettings } from '../../core/raft/client-settings.ts';
import type { ProgramName } from '../../core/raft/programs.ts';
import { Machines } from '../../remote/machines.ts';
import { packUpload } from '../../remote/upload.ts';
import { carryOut, checkEnrolled, checkHooks } from '../enroll/carry-out.ts';
import { withControl } from '../enroll/control-side.ts';
import { planEnrollment } from '../enroll/plan-enrollment.ts';
import { planRemoval } from '../enroll/plan-removal.ts';
import { planText, resultOf, resultText, type Result } from '../enroll/plan-text.ts';
import {
  hasWork,
  postponedIn,
  storedCluster,
  type EnrollOptions,
  type Run,
} from '../enroll/plan.ts';
import { unreachedCheck } from '../enroll/unreached.ts';
import { declaredIn } from '../enroll/wanted-by-inventory.ts';
import { readGiven, requireSiteOptions, usage } from '../migrate/options.ts';
import { Display } from '../migrate/text/display.ts';
import { ask, sudoPasswords } from '../migrate/text/prompts.ts';
import { requireUserName } from '../../install/unit-text.ts';
import { print } from '../text/output.ts';

export async function enroll(
  program: ProgramName | undefined,
  given: EnrollOptions,
): Promise<void> {
  const options = { ...given, program };
  const policy =
    program && (clientSettings[program].lastingPolicy ?? clientSettings[program].policy);
  if (options.printPolicy === true) {
    if (policy === undefined) throw usage('name a program, as in "enroll vault --print-policy"');
    return print(options.output, { t: 'policy', program, policy }, () => policy);
  }
  requireUsable(options);
  const declared = await declaredIn(options);
  const cluster = declared?.cluster ?? options.cluster ?? program;
  if (cluster === undefined) throw usage('name the cluster with --cluster');
  const { sudoPasswordFile, remoteDir: directory, output } = options;
  const password = sudoPasswords(sudoPasswordFile && (await readGiven(sudoPasswordFile)));
  // Text for people does not mix with JSON.
  const display = new Display(output === 'text' ? process.stdout : process.stderr);
  const { say } = display;
  const tools = ['runuser', ...(program === undefined ? [] : ['curl'])];
  const result = await withControl(options, async (control) => {
    if (
      policy &&
      (options.tokenFile ?? options.remove ?? storedCluster({ control, cluster })) === null
    )
      display.write(
        `If the servers require a token, give --token-file one with this policy:\n${policy}\n`,
      );
    const enrollment =
      storedCluster({ control, cluster }) && (await control.store.inventories.enrollment(cluster));
    const upload = await packUpload(say);
    const machines = new Machines({ purpose: 'enroll', upload, password, directory, tools, say });
    let failure: unknown;
    try {
      return await planAndRun(
        { options, cluster, declared, enrollment, control, machines, digest: upload.digest, say },
        display,
      );
    } catch (error) {
      failure = error;
      if (!hasCode(error, 'migrate.refused')) throw error;
      const { machine: subject = '', reason = '', ...more } = error.details;
      throw fail('enroll.refused', { subject, reason, ...more });
    } finally {
      await machines.close(failure);
    }
  });
  print(output, result, () => resultText(result));
  if (!result.ok) process.exitCode = exitCodes.needsOperator;
}

async function planAndRun(run: Run, display: Display): Promise<Result> {
  const { remove = false, dryRun = false, yes = false } = run.options;
  const plan = await (remove ? planRemoval(run) : planEnrollment(run));
  display.write(`\n${planText(plan)}\n`);
  const unreached = (plan.unreached ?? []).map(unreachedCheck);
  if (dryRun) return resultOf(plan, 'planned', { checks: unreached });
  let postponed = postponedIn(plan);
  if (hasWork(plan)) {
    const question = `${remove ? 'Remove this' : `Enroll ${plan.cluster}`}? No server is stopped.`;
    if (!yes && (await ask(question, 'yes', 'no')) === 'no') return resultOf(plan, 'declined');
    postponed = await carryOut(run, plan);
  }
  const done = remove ? 'removed' : 'enrolled';
  const checks = remove
    ? []
    : [...unreached, ...(await checkEnrolled(run, plan, postponed)), ...(await checkHooks(plan))];
  return resultOf(plan, hasWork(plan) ? done : 'unchanged', { checks, postponed });
}

function requireUsable(options: EnrollOptions): void {
  const { program, inventory, agentConfig, live, remove, user, yes, dryRun } = options;
  if (options.ssh === undefined) throw usage('name one server with --ssh <user>@<host>');
  if (program !== undefined && (inventory ?? agentConfig ?? live) !== undefined)
    throw usage(
      '--inventory, --agent-config and --live are for other programs than Consul, Nomad, Vault and OpenBao',
    );
  if ((program ?? inventory ?? remove) === undefined)
    throw usage('name a program, as in "enroll vault", or give --inventory');
  if (remove !== true && (options.departed ?? options.without) !== undefined)
    throw usage('--departed and --without require --remove');
  if (remove === true && options.replaces !== undefined)
    throw usage('--replaces cannot be combined with --remove');
  requireSiteOptions(options);
  if (user !== undefined) requireUserName(user);
  if (!(yes ?? dryRun ?? process.stdin.isTTY))
    throw usage('enroll needs a terminal to ask for confirmation; use --yes or --dry-run');
}
