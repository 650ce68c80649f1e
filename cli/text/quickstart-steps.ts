/** The quickstart's explanation of each step of a stopped replica's migration. */
import type { Phase } from '../../core/phases.ts';

export const explained: Partial<Record<Phase, string>> = {
  fence: 'fence its paths, so that a node started there fails instead of starting empty',
  look: 'make sure that no process still uses its files',
  copy: 'copy log, term, vote and snapshot',
  publish: 'turn the copy into a complete instance, beside its final path',
  validate: 'read both back from the disk and compare them',
  'digest-again': 'make sure that the source has not changed meanwhile',
  swap: 'cut over: the copy becomes the primary',
  admit: 'move the copy to its final path',
  finalize: 'finalize: move the source aside; no rollback is possible afterwards',
  'rollback-fence': 'fence the copy',
  'rollback-look': 'make sure that no process uses it',
  'rollback-digest': 'check whether the node has written to it',
  'rollback-swap': 'cut back: the source is the primary again',
  discard: 'discard the copy',
  unfence: 'move the source back to its path',
};
