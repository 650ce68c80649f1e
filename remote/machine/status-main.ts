/** Prints this machine's records for `migrate --status`. It takes no lock, and writes nothing. */
import { processes } from '../../activities/server/processes.ts';
import { readJob } from './installation.ts';
import { memberRecords } from './member-records.ts';

const job = await readJob();
const records = job === null ? [] : await memberRecords(job.rollout);
const isFollowed = (await processes()).some(({ argv }) => argv[1]?.endsWith('/session-main.js'));
const lines = [
  ...records.map((record) => `record=${JSON.stringify(record)}`),
  `followed=${isFollowed}`,
];
process.stdout.write(`${lines.join('\n')}\n`, () => process.exit());
