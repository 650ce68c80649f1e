/** `quorumshift setup`: writes what is missing of a role's files, and checks all of them. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { chmod, chown, mkdir, rename, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';

import { createUserAndKey, requireFirstControl } from '../setup/first-control.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { readInitFiles } from '../setup/init-files.ts';
import { roleChecks, userOf } from '../setup/role-checks.ts';
import { configPath, keyDir, roleFiles, type Role, type RoleOptions } from '../setup/role-files.ts';
import { agentWarnings, unusedOptions } from '../setup/role-warnings.ts';
import { checkText } from '../text/check-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { forOutput } from '../watch/fit-lines.ts';

interface SetupOptions extends RoleOptions {
  readonly first?: boolean;
  readonly root: string;
  readonly from?: string;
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
  // All contents first, so that a wrong option leaves nothing behind.
  const files = roleFiles(role, { ...options, hasKeys, user, ...init }).map((file) => {
    const path = join(root, file.path);
    if (!existsSync(path)) return { path, mode: file.mode, content: file.content(), owner: null };
    const owner = statSync(path);
    const content = file.update?.(readFileSync(path, 'utf8')) ?? null;
    return { path, mode: owner.mode & 0o777, content, owner };
  });
  process.umask(0o022);
  const created = first ? await createUserAndKey(user) : [];
  for (const { path, mode, content, owner } of files) {
    if (content === null) continue;
    await mkdir(dirname(path), { recursive: true });
    await writeFile(`${path}.tmp`, content, { mode, flush: true });
    if (owner !== null) await chown(`${path}.tmp`, owner.uid, owner.gid);
    await chmod(`${path}.tmp`, mode);
    await rename(`${path}.tmp`, path);
  }
  const kept = files.flatMap(({ path, content }) => (content === null ? path : []));
  const checks = [
    ...(await unusedOptions(role, { ...options, root }, kept)),
    ...(await roleChecks(role, root)),
    ...(role === 'agent' ? await agentWarnings(root) : []),
  ];
  const ok = checks.every((check) => check.ok);
  const listed = files.map(({ path, content }) => ({ path, written: content !== null }));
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
