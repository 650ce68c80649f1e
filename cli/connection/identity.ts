/** Who uses the command line: recorded with operations, unverified. */
export { ownIdentity as identity } from '../../client/own-identity.ts';
