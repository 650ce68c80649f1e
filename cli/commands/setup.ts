/** `quorumshift setup`: writes what is missing of a role's files, and checks all of them. */
import { existsSync } from 'node:fs';
import { chmod, mkdir, rename, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';

import { exitCodes } from '../../core/error-registry.ts';
import { roleChecks } from '../setup/role-checks.ts';
import { keyDir, roleFiles, type Role, type RoleOptions } from '../setup/role-files.ts';
import { unusedOptions } from '../setup/role-warnings.ts';
import { checkText } from '../text/check-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { forOutput } from '../watch/fit-lines.ts';

interface SetupOptions extends RoleOptions {
  readonly root: string;
  readonly output: OutputFormat;
}

export async function setup(role: Role, options: SetupOptions): Promise<void> {
  const root = resolve(options.root);
  const hasKeys = existsSync(join(root, keyDir, 'trusted-keys'));
  // All contents first, so that a wrong option leaves nothing behind.
  const files = roleFiles(role, { ...options, hasKeys }).map((file) => {
    const path = join(root, file.path);
    return { path, mode: file.mode, content: existsSync(path) ? null : file.content() };
  });
  process.umask(0o022);
  for (const { path, mode, content } of files) {
    if (content === null) continue;
    await mkdir(dirname(path), { recursive: true });
    await writeFile(`${path}.tmp`, content, { mode, flush: true });
    await chmod(`${path}.tmp`, mode);
    await rename(`${path}.tmp`, path);
  }
  const kept = files.flatMap(({ path, content }) => (content === null ? path : []));
  const checks = [
    ...(await unusedOptions(role, { ...options, root }, kept)),
    ...(await roleChecks(role, root)),
  ];
  const ok = checks.every((check) => check.ok);
  const listed = files.map(({ path, content }) => ({ path, written: content !== null }));
  const next = ok
    ? `Start it: systemctl daemon-reload && systemctl enable --now quorumshift-${role}`
    : 'Correct that, and run this command again. It keeps the files that exist.';
  print(options.output, { t: 'setup', role, ok, files: listed, checks }, () => {
    const lines = listed.map(({ path, written }) => `${written ? 'wrote  ' : 'kept   '} ${path}`);
    return forOutput([...lines, ...checks.map(checkText), next].join('\n'));
  });
  if (!ok) process.exitCode = exitCodes.needsOperator;
}
