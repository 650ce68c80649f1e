/** Whether a migration's pending activity is for the control store, and not one of its steps. */
export function isStoreCall(activity: string | null | undefined): boolean {
  return ['audit', 'notify', 'recallRun'].includes(activity ?? '');
}
