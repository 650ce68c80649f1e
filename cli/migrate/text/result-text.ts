/** The result of `migrate`, for programs and for people. */
import { home, type DiskUse, type Job } from '../../../remote/contract.ts';
import type { Servers } from '../../../remote/server-watch.ts';
import { deletionLines } from '../../text/kept-text.ts';
import { bytesText, oneLine } from '../../text/output.ts';
import { textTable } from '../../text/text-table.ts';
import { machineOf, secondsText } from './progress-text.ts';

export type Outcome = 'finalized' | 'rolled-back' | 'partly' | 'soaked' | 'stuck';

export interface MemberResult extends Partial<DiskUse> {
  readonly member: string;
  readonly machine: string;
  readonly state: string;
  /** `up`, `sealed`, `down`, `denied`, `silent`, `unknown` or `unreachable`. */
  readonly server: string;
  readonly storage: string;
  readonly downtimeMs: number;
  readonly sealedMs: number;
  readonly downMs: number;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  readonly isVaultDbReplaced?: true;
  readonly proof: string | null;
  readonly kept: readonly string[];
}

export interface Result {
  readonly t: 'migrate';
  readonly cluster: string;
  readonly rolloutId: string;
  readonly outcome: Outcome;
  readonly members: readonly MemberResult[];
  readonly directory: string;
}

export function memberResults(
  job: Job,
  { records, unreachable }: Servers,
  uses: readonly DiskUse[] = [],
): MemberResult[] {
  return records.map((record) => {
    const { member, state, storage, downtimeMs, sealedMs, downMs, proof, kept } = record;
    const server = unreachable.includes(member) ? 'unreachable' : record.condition.kind;
    const sizes = record.sizes ?? {
      bytesBefore: job.bytesBefore[member] ?? 0,
      bytesAfter: record.bytes,
    };
    const times = { downtimeMs, sealedMs, downMs };
    return {
      member,
      machine: machineOf(job, member),
      state,
      server,
      storage,
      ...times,
      ...sizes,
      proof,
      kept,
      ...uses.find((use) => use.member === member),
    };
  });
}

export function resultText(result: Result, job: Job): string {
  const { members } = result;
  const hasOutages = members.some(({ sealedMs, downMs }) => sealedMs + downMs > 0);
  const hasKept = members.some(({ keptCopies = [] }) => keptCopies.length > 0);
  const rows = members.map((one) => {
    const times = [one.downtimeMs, ...(hasOutages ? [one.sealedMs, one.downMs] : [])].map(
      secondsText,
    );
    const sizes = [one.bytesBefore, one.bytesAfter].map(bytesText);
    if (hasKept) sizes.push(one.bytesOnDisk === undefined ? '-' : bytesText(one.bytesOnDisk));
    return [one.member, one.storage, ...times, ...sizes, one.proof?.slice(0, 16) ?? '-'].map(
      oneLine,
    );
  });
  const head = [
    'server',
    'storage',
    'downtime',
    ...(hasOutages ? ['sealed', 'down in soak'] : []),
    'before',
    'after',
    ...(hasKept ? ['with kept copies'] : []),
    'proof',
  ];
  const unwell = members
    .filter(({ server }) => ['down', 'sealed', 'unreachable'].includes(server))
    .map(({ member, machine, server }) => oneLine(`${member} on ${machine} is ${server}.`));
  const replaced = members
    .filter((one) => one.isVaultDbReplaced)
    .map(({ member }) =>
      oneLine(
        `A snapshot or a restore has replaced the compacted vault.db of ${member}. The table has its size now.`,
      ),
    );
  return [
    '',
    textTable([head, ...rows]),
    '',
    ...unwell,
    ...replaced,
    ...endingLines(result, job),
  ].join('\n');
}

function keptLines({ member, machine, kept, keptCopies = [] }: MemberResult): string[] {
  const others = kept.filter((path) => !keptCopies.some((copy) => copy.path === path));
  const sizes = keptCopies.map(({ path, bytes }) =>
    oneLine(`${bytesText(bytes)} in ${path} on ${machine}`),
  );
  return [
    `  ${oneLine(`${member}: ${others.join(', ')}`)}`,
    ...[...sizes, ...deletionLines(keptCopies)].map((line) => `    ${line}`),
  ];
}

function endingLines(
  { outcome, members, directory }: Result,
  { goal, addresses, isRollingBack }: Job,
): string[] {
  const isLocal = Object.values(addresses).every((address) => address === '');
  const stays = `Until then, ${isLocal ? 'the agent stays' : 'the agents stay'} in ${home}, and Quorumshift’s own signing keys in ${directory}.`;
  const removed = [
    `Quorumshift has removed its ${isLocal ? 'agent, its copy' : 'agents, their copies'} of the token, and its own signing keys. These records and files stay:`,
    ...members.flatMap(keptLines),
    `  here: ${directory} (audit log)`,
  ];
  const scope = isLocal ? ' on this server. No other server was changed.' : '.';
  const setting = goal.includes('--to')
    ? [
        `If a tool manages the configuration, ${outcome === 'soaked' ? 'keep it paused until finalize' : 'give it the new setting of the log store before it runs again'}.`,
      ]
    : [];
  return {
    finalized: [`Finalized${scope}`, ...removed, ...setting],
    'rolled-back': [`Rolled back${scope}`, ...removed],
    partly: ['Only some servers were migrated.', ...removed, ...setting],
    soaked: [
      `The soak has ended${scope} Run this command again with --finalize or --rollback.`,
      stays,
      ...setting,
    ],
    stuck: [
      `The migration has stopped. Fix the cause and run this command again to resume${isRollingBack ? ' the rollback' : ', or add --rollback'}.`,
      ...(isRollingBack
        ? []
        : members
            .filter(({ state }) => state === 'rolled-back')
            .map(({ member }) => oneLine(`To continue without ${member}, add --skip ${member}.`))),
      stays,
    ],
  }[outcome];
}
