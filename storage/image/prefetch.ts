/** Where programs of earlier releases import it from. */
export { prefetch } from '../prefetch.ts';
