/** The local activity whose result puts a workflow's checkpoint into its history (OPS-24). */
import type { Mark } from '../../schemas/checkpoint/checkpoint.ts';

export interface MarkActivities {
  markCheckpoint(mark: Mark): Promise<Mark>;
}

export const markActivities: MarkActivities = { markCheckpoint: async (mark) => mark };
