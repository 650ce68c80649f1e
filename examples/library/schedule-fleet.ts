import { HttpControlPlane } from 'quorumshift/http';

const { schedules } = HttpControlPlane.fromEnvironment();
await schedules.create({
  schedule: 'weekly',
  fleet: 'prod',
  selection: { labels: { env: 'prod' } },
  when: { cron: ['0 3 * * sun'] },
  timeZone: 'Europe/Berlin',
  policy: { target: 'sqlite://{path}-new', soakSeconds: '1h', finalize: 'auto' },
});
const { next } = await schedules.describe('weekly');
console.log(`first run: ${next[0]}`);
