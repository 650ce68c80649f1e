/** Why a file has skipped tests. Vitest keeps no reason, so the file's conditions tell it. */
import { isLong } from '../long.ts';
import { mayMount } from '../may-mount.ts';
import { isExhaustive } from '../sampling.ts';
import { isPresent, toolchainsIn } from '../toolchain.ts';

const conditions: readonly (readonly [RegExp, isMet: () => boolean, need: string])[] = [
  [/If\(isExhaustive/, () => isExhaustive, '--all'],
  [/(?:If\(|!)isLong|isLong \|\|/, () => isLong, '--all'],
  [/mayMount\(\)/, mayMount, 'the right to mount'],
  [/gete?uid|isRoot/, () => process.geteuid?.() === 0, 'root'],
  [
    /runIf\(update\)/,
    () => 'QUORUMSHIFT_UPDATE_GOLDEN' in process.env,
    'QUORUMSHIFT_UPDATE_GOLDEN=1',
  ],
  [/runIf\(!?isBuiltIn/, () => false, 'the other adapter'],
  [/runIf\(isWanted/, () => false, 'npm run screenshots'],
];

export function skipReason(source: string, hasSetUpFailed: boolean): string {
  if (hasSetUpFailed) return 'its set-up has failed';
  const needs = [
    ...toolchainsIn(source).filter((toolchain) => !isPresent(toolchain)),
    ...conditions
      .filter(([used, isMet]) => used.test(source) && !isMet())
      .map(([, , need]) => need),
  ];
  if (needs.length > 0) return `needs ${[...new Set(needs)].join(', ')}`;
  const others = new Set(source.match(/(?:run|skip)If\((?!missing).*?\)(?=[.(])/g));
  return others.size > 0 ? [...others].join(', ') : 'not selected';
}
