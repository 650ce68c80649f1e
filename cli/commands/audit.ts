/** `quorumshift audit verify|list|export`: who did what, and whether the audit log is complete. */
import { once } from 'node:events';

import pc from 'picocolors';

import type { AuditHead } from '../../control/audit/audit-chain.ts';
import type { AuditFilter } from '../../control/audit/audit-table.ts';
import {
  auditLines,
  parseHead,
  verifyExport,
  verifyStore,
} from '../../control/audit/audit-verification.ts';
import { fail } from '../../core/errors.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { withControlStore, type ControlStoreOptions } from '../options/control-store-options.ts';
import { oneLine, print, toJson, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

interface FilterOptions extends ControlStoreOptions, AuditFilter {}

interface ListOptions extends FilterOptions, ConnectionOptions {
  readonly limit: number;
  readonly output: OutputFormat;
}

interface VerifyOptions extends ControlStoreOptions {
  readonly file?: string;
  readonly expect?: string;
  readonly output: OutputFormat;
}

function filterOf({ subject, by, action, since, until }: FilterOptions): AuditFilter {
  return {
    ...(subject !== undefined && { subject }),
    ...(by !== undefined && { by }),
    ...(action !== undefined && { action }),
    ...(since !== undefined && { since }),
    ...(until !== undefined && { until }),
  };
}

export async function verify(options: VerifyOptions): Promise<void> {
  const { file } = options;
  const expect = options.expect === undefined ? null : expectedHead(options.expect);
  const { verdict, place, isEndChecked } =
    file === undefined
      ? await withControlStore(options, { create: false }, async (store) => ({
          isEndChecked: !store.isShared || (await store.audit.ends()).kept.seq > 0,
          verdict: await verifyStore(store, expect),
          place: store.place,
        }))
      : { verdict: await verifyExport(file, expect), place: file, isEndChecked: true };
  const { ok, lines, head, problem, explained, restores } = verdict;
  if (problem !== null) throw fail('audit.broken', { place, reason: problem });
  const shown = `${head.seq}:${head.hash}`;
  print(options.output, { t: 'audit', ok, lines, head: shown, explained, restores }, () =>
    [
      ...explained.map(({ line, reason }) => `line ${line} is intact: ${reason}`),
      ...restores.map(({ line, reason }) => `line ${line}: ${oneLine(reason)}`),
      restores.length === 0
        ? `${pc.green('ok')}  the chain of ${lines} lines is intact`
        : `${pc.yellow('restored')}  the chain of ${lines} lines is intact, but may be incomplete`,
      ...(isEndChecked ? [] : ['its end was not checked, because this machine has no audit.head']),
      `head: ${shown}`,
      'store this head elsewhere, and pass it to "--expect" in later checks',
    ].join('\n'),
  );
}

export async function list(options: ListOptions): Promise<void> {
  const { limit } = options;
  const filter = filterOf(options);
  const plane = byApi(options);
  const lines =
    plane === null
      ? await withControlStore(options, { create: false }, (store) =>
          store.audit.page({ ...filter, limit, newestFirst: true }),
        )
      : await plane.auditLines(filter, limit);
  if (options.output === 'jsonl') {
    for (const line of lines) process.stdout.write(`${toJson(line)}\n`);
    return;
  }
  print(options.output, { t: 'audit', lines }, () =>
    textTable([
      ['line', 'at', 'by', 'action', 'subject', 'outcome', 'reason'],
      ...lines.map(({ seq, at, by, action, subject, outcome, reason }) => [
        String(seq),
        at.slice(0, 19).replace('T', ' '),
        by,
        action,
        subject,
        outcome ?? '-',
        oneLine(reason),
      ]),
    ]),
  );
}

export async function exportLines(options: FilterOptions): Promise<void> {
  await withControlStore(options, { create: false }, async (store) => {
    for await (const line of auditLines(store, filterOf(options))) {
      if (!process.stdout.write(`${toJson(line)}\n`)) await once(process.stdout, 'drain');
    }
  });
}

/** @throws `usage.invalid` */
function expectedHead(text: string): AuditHead {
  const head = parseHead(text);
  if (head !== null) return head;
  const reason = `--expect "${text}" must have the form <seq>:<hash>, as "audit verify" prints it`;
  throw fail('usage.invalid', { reason });
}
