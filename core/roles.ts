/** The roles of API tokens. Each role includes those before it. */
export const roles = ['view', 'operate', 'approve', 'admin'] as const;
export type Role = (typeof roles)[number];
