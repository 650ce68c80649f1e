/** What `dist/workflows/cluster/state` exported in 0.12.0. package.json maps that path here. */
export * from '../../workflows/cluster/state.ts';
export { sendOrder } from '../../workflows/cluster/orders.ts';
export { rollBack } from '../../workflows/cluster/rollbacks.ts';
