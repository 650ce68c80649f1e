/** The one way in which workflows wait for something that is not a call. */
import { condition, workflowInfo } from '@temporalio/workflow';

/**
 * Waits until a request or report changes the state, the time comes, or the history is long. In the
 * last case the run continues as new, and decides again.
 */
export async function untilNews(
  state: { readonly news: number },
  untilMs = Infinity,
): Promise<void> {
  const seen = state.news;
  const isNews = () => state.news !== seen || workflowInfo().continueAsNewSuggested;
  if (untilMs === Infinity) await condition(isNews);
  else await condition(isNews, Math.max(1, untilMs - Date.now()));
}
