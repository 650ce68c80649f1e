/** The user of the command line, who is recorded with operations but not verified. */
export { ownIdentity as identity } from '../../client/own-identity.ts';
