/** Prints this machine's records for `migrate --status`. It takes no lock. */
import { processes } from '../../activities/server/processes.ts';
import { messageOf } from '../../core/errors.ts';
import { readJob } from './installation.ts';
import { memberRecords } from './member-records.ts';

const job = await readJob();
const records =
  job === null
    ? []
    : await memberRecords(job.rollout).catch((error: unknown) => {
        process.stderr.write(`${messageOf(error)}\n`);
        return process.exit(1);
      });
const isFollowed = (await processes()).some(({ argv }) => argv[1]?.endsWith('/session-main.js'));
const lines = [
  ...records.map((record) => `record=${JSON.stringify(record)}`),
  `followed=${isFollowed}`,
];
process.stdout.write(`${lines.join('\n')}\n`, () => process.exit());
