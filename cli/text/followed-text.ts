/** What a change of the stored inventory does to a schedule that follows it. */
import type { FollowedSchedule } from '../../schemas/http/inventory.ts';

export function followedText({ schedule, change, overrides, problem }: FollowedSchedule): string {
  if (problem !== null) return `Warning: the schedule ${schedule} stays outdated: ${problem}.`;
  const inherited =
    overrides.length === 0 ? '' : ` Its clusters inherit the overrides ${overrides.join(', ')}.`;
  return `The schedule ${schedule} follows the inventory: it ${change}.${inherited}`;
}
