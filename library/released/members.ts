/** What `dist/workflows/cluster/members` exported in 0.12.0. package.json maps that path here. */
export * from '../../workflows/cluster/members.ts';
export {
  beginAnew,
  noteResume,
  retry,
  takeReport,
  withoutResumedFailure,
} from '../../workflows/cluster/member/progress.ts';
