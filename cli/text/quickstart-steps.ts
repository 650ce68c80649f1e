/** The quickstart's explanation of each step of a stopped replica's migration. */
import type { Phase } from '../../core/phases.ts';

export const explained: Partial<Record<Phase, string>> = {
  fence: 'put a fence at its paths: whatever starts there now fails instead of starting empty',
  look: 'make sure that no process still uses its files',
  copy: 'copy log, term, vote and snapshot',
  publish: 'make the copy a whole instance, beside its place',
  validate: 'read both back from the disk and compare them',
  'digest-again': 'make sure that the source has not changed meanwhile',
  swap: 'cut over: from here on the copy is the replica',
  admit: 'put it in its place',
  finalize: 'finalize: retire the source; no rollback from here on',
  'rollback-fence': 'fence the copy',
  'rollback-look': 'make sure that no process uses it',
  'rollback-digest': 'see whether the replica has written to it: it has not',
  'rollback-swap': 'cut back: the source is the replica again',
  discard: 'discard the copy',
  unfence: 'put the source back in its place',
};
