/** For tests that take minutes. `npm test -- --all` sets it, unless it is 0. */
export const isLong = process.env['QUORUMSHIFT_LONG'] === '1';
