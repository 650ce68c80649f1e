/** `quorumshift setup`: writes what is missing of a role's files, and checks all of them. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';

import { changeFiles } from '../../install/change-files.ts';
import { settingsIn } from '../../install/kept-edits.ts';
import { wantedFiles } from '../../install/wanted-files.ts';
import { readText } from '../../schemas/parsing/text-file.ts';
import { createUserAndKey, requireFirstControl } from '../setup/first-control.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { readInitFiles } from '../../install/init-files.ts';
import { roleChecks, userOf } from '../setup/role-checks.ts';
import {
  configPath,
  environmentPath,
  installationOf,
  keyDir,
  type Role,
  type RoleOptions,
} from '../setup/role-files.ts';
import { agentWarnings, unusedOptions } from '../setup/role-warnings.ts';
import { withSigning } from '../setup/signing-choice.ts';
import { checkText } from '../text/check-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { forOutput } from '../watch/fit-lines.ts';

interface SetupOptions extends RoleOptions {
  readonly first?: boolean;
  readonly root: string;
  readonly from?: string;
  readonly signing?: boolean;
  readonly output: OutputFormat;
}

export async function setup(role: Role, options: SetupOptions): Promise<void> {
  const root = resolve(options.root);
  const { first = false } = options;
  if (first) requireFirstControl(role, root);
  const hasKeys = first || existsSync(join(root, keyDir, 'trusted-keys'));
  const init = options.from !== undefined && { init: await readInitFiles(options.from) };
  const config = join(root, configPath('agent'));
  // Only a valid configuration can be merged.
  if (init && existsSync(config)) await readAgentConfig(config);
  // A unit that exists is kept, so a rule must be for its user.
  const user = (await userOf(root, role)) ?? options.user;
  const present: Record<string, string> = {};
  for (const path of [configPath(role), environmentPath])
    if (existsSync(join(root, path)))
      present[path] = await readText(join(root, path)).catch(() => '');
  // All contents first, so that a wrong option leaves nothing behind.
  const installation = installationOf(role, { ...options, hasKeys, user, ...init }, present);
  const isValid = role === 'agent' && (await readAgentConfig(config).then(Boolean, () => false));
  const settings =
    installation.config ?? (isValid ? settingsIn(present[configPath(role)]) : undefined);
  const chosen =
    role === 'agent' && settings && (await withSigning(settings, { ...options, hasKeys }));
  const wanted = { ...installation, ...(chosen && { config: chosen }) };
  const files = wantedFiles(wanted, present).map((file) => {
    const path = join(root, file.path);
    const isFromInit = init && ['script', 'config'].includes(file.kind);
    const isKept = !isFromInit && existsSync(path);
    const hasNewChoice = file.kind === 'config' && isValid && file.text !== present[file.path];
    return { ...file, path, isKept, written: !isKept || hasNewChoice };
  });
  process.umask(0o022);
  const created = first ? await createUserAndKey(user) : [];
  await changeFiles(files.filter(({ written }) => written));
  const kept = files.flatMap(({ path, isKept }) => (isKept ? path : []));
  const checks = [
    ...(await unusedOptions(role, { ...options, root }, kept)),
    ...(await roleChecks(role, root)),
    ...(role === 'agent' ? await agentWarnings(root) : []),
  ];
  const ok = checks.every((check) => check.ok);
  const listed = files.map(({ path, written }) => ({ path, written }));
  const next = ok
    ? `Start it: systemctl daemon-reload && systemctl enable --now quorumshift-${role}${init ? '\nIf it is running already, restart it.' : ''}`
    : 'Correct that, and run this command again. It keeps the files that exist.';
  print(options.output, { t: 'setup', role, ok, created, files: listed, checks }, () => {
    const lines = listed.map(({ path, written }) => `${written ? 'wrote  ' : 'kept   '} ${path}`);
    return forOutput(
      [...created.map((what) => `created ${what}`), ...lines, ...checks.map(checkText), next].join(
        '\n',
      ),
    );
  });
  if (!ok) process.exitCode = exitCodes.needsOperator;
}
