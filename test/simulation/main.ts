/** The simulator's process. */
import { loadSimulated } from './boundaries/load.ts';

const { simulate } = await loadSimulated(() => import('./command.ts'));
process.exitCode = await simulate();
