/** The only sentences of ours that a program may look for. Never change or add one. */

/** Stored journals and audit lines have these, and scripts look for them. */
export const markers = {
  unchecked: 'not checked: ',
  approved: 'approved: ',
  policy: '; policy ',
  ready: ' is ready',
} as const;
