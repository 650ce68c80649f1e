export { packageVersion } from '../activities/package-version.ts';
