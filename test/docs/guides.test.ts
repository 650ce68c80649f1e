/** Runs the commands of the guides to resuming and scheduling. Only the soak is shortened. */
import { execFile } from 'node:child_process';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';

import { describe, expect, onTestFinished, test } from 'vitest';

import { HttpControlPlane } from '../../library/http.ts';
import { program } from '../cli/run-cli.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { registryEnvironment } from '../setup/process-environment.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { commandsIn, fileIn, scriptsIn } from './guide.ts';

const [resuming, scheduling] = ['docs/operate/resume.md', 'docs/operate/schedule-fleet.md'];

type Role = 'operate' | 'approve' | 'admin';

/** A control plane with the cluster `kv`, and a shell that has a token of this role. */
async function installed(role: Role) {
  const fleet = await FleetEnvironment.create({
    machines: 1,
    clusters: ['kv'],
    withPrograms: ['kv'],
  });
  onTestFinished(() => fleet.close());
  await fleet.run([...fleet.processes, 'api']);
  const cwd = fleet.path('home');
  await mkdir(cwd);
  await symlink(program, `${cwd}/quorumshift`);

  /** @returns the exit code, a space, and the output */
  const run = (script: string, variables: object) =>
    new Promise<string>((done) => {
      const { PATH, ...own } = registryEnvironment();
      const env = { ...own, PATH: `${cwd}:${PATH}`, NO_COLOR: '1', ...variables };
      execFile('bash', ['-eo', 'pipefail', '-c', script], { cwd, env }, (error, stdout, stderr) =>
        done(`${error?.code ?? 0} ${stdout}${stderr}`),
      );
    });
  const [create = ''] = commandsIn(scheduling, 'Create an API token');
  const tokenOf = async (name: string, wanted: string) => {
    const here = create.replace('/etc/quorumshift/control.yaml', fleet.path('control.json'));
    const said = await run(here.replace('scheduler --role admin', `${name} --role ${wanted}`), {});
    return /qs_\S+/.exec(said)?.[0] ?? said;
  };
  const admin = await tokenOf('scheduler', 'admin');
  const token = role === 'admin' ? admin : await tokenOf('on-call', role);
  const unlabelled = await readFile(fleet.path('inventory.yaml'), 'utf8');
  const inventory = unlabelled.replace('"kv":{', '"kv":{"labels":{"env":"prod"},');
  const plane = new HttpControlPlane({ url: fleet.apiUrl, token: admin });
  await plane.putInventory(JSON.parse(inventory), { dryRun: false });
  const api = { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: token };
  const shell = (script: string) => run(script, api);
  return { fleet, plane, cwd, shell };
}

describe.skipIf(missing('temporal'))(
  'the guide to resuming',
  { timeout: timeLimits.journey },
  () => {
    const workflows = ['fleet/prod', 'cluster/kv', 'replica/kv/n2'];

    /** Terminates a fleet's rollout, with its parts, while its first node is being stopped. */
    async function interrupted(role: Role) {
      const made = await installed(role);
      const { fleet } = made;
      const hold = await fleet.holdStop('kv');
      await fleet.cli('fleet', 'start', 'prod', ...(await fleet.files({ soakSeconds: 3_600 })));
      await hold.reached();
      const terminate = async () => {
        for (const id of workflows) await fleet.workflow(id).terminate('test');
      };
      await terminate();
      await hold.release();
      return { ...made, terminate };
    }

    test('after a fleet rollout is terminated, the guide’s commands show the interruption, and each of its resume commands continues the rollout', async () => {
      const { fleet, shell, terminate } = await interrupted('operate');
      const looks = commandsIn(resuming, 'See what happened');
      const orphans = looks.pop() ?? '';
      for (const look of looks)
        expect(await shell(look)).toMatch(
          /kv\/n2 is down; (its|the) workflow [^;]*was terminated by .* resume /s,
        );
      expect(await shell(orphans)).toMatch(/^8 .*fleet prod/s);
      const [check = ''] = scriptsIn(resuming, 'Check that it is over');
      const resumes = commandsIn(resuming, 'Continue the whole run').slice(0, -1);
      for (const [i, resume] of resumes.entries()) {
        if (i > 0) await terminate();
        expect(await shell(resume)).toMatch(/^0 continued fleet prod/);
        await fleet.untilCluster('kv', 'the soak', ({ waiting }) => waiting?.kind === 'soak');
        // The guide says to repeat the check, because the cluster may at first know of the soak
        // only from the record.
        await expect.poll(() => shell(check)).toMatch(/^0 (?!.*interrupted).*n2 on m1: soaking/s);
      }
      expect(await shell(orphans)).toMatch(/^0 /);
    });

    test('after a fleet rollout is terminated, the guide’s commands continue it and roll it back', async () => {
      const { fleet, shell } = await interrupted('approve');
      for (const command of commandsIn(resuming, 'Continue the whole run').slice(-2))
        expect(await shell(command)).toMatch(/^0 /);
      expect(await fleet.outcome('prod')).toBe('rolled-back');
      expect((await fleet.primaries('kv'))[1]).toBe(fleet.sources('kv')[1]);
    });

    test('after a fleet rollout is terminated, the guide’s recover command restarts the stopped node on its source', async () => {
      const { fleet, shell } = await interrupted('operate');
      const [recover = ''] = commandsIn(resuming, 'Bring back only the node');
      expect(await shell(`${recover} --config ${fleet.path('m1.json')} --yes`)).toMatch(/^0 /);
      expect((await fleet.primaries('kv'))[1]).toBe(fleet.sources('kv')[1]);
      expect(await shell('quorumshift fleet status prod')).toContain('has left no node down');
    });
  },
);

describe.skipIf(missing('temporal'))(
  'the guide to schedules',
  { timeout: timeLimits.journey },
  () => {
    test('a CI job that follows the guide applies three commits of a fleet file, one of them after it has triggered a rollout [OPS-26]', async () => {
      const { fleet, plane, cwd, shell } = await installed('admin');
      const [check = '', apply = ''] = commandsIn(scheduling, 'Apply it');
      const git = 'git -c user.name=ci -c user.email=ci@example.com';
      /** Commits the file, and runs the jobs of a pull request, the main branch and the night. */
      const commit = async (text: string): Promise<string> => {
        await writeFile(`${cwd}/fleet.yaml`, text);
        expect(await shell(`git init -q; git add fleet.yaml; ${git} commit -qm next`)).toMatch(
          /^0 /,
        );
        const inClone = (line: string) => shell(`rm -rf job; git clone -q . job; cd job; ${line}`);
        const differences = await inClone(check);
        expect(differences).toMatch(/^16 /);
        expect(await inClone(apply)).toMatch(/^0 /);
        expect(await inClone(check)).toMatch(/^0 .*nothing to change/s);
        return differences;
      };

      const first = fileIn(scheduling, 'yaml').replace('soakSeconds: 1h', 'soakSeconds: 1s');
      expect(await commit(first)).toMatch(/create +freeze sale.*create +schedule weekly.*: kv/s);
      expect(await shell(scriptsIn(scheduling, 'Try it').join(''))).toMatch(
        /^0 weekly runs next .*triggered/s,
      );
      const second = first.replace('0 3 * * sun', '0 4 * * sat');
      expect(await commit(second)).toContain('when.cron: ["0 3 * * sun"] → ["0 4 * * sat"]');
      expect(await fleet.outcome('prod')).toBe('finalized');
      expect(await shell(scriptsIn(scheduling, 'Read the report').join(''))).toMatch(
        /^0 .*: finalized; \d of 3 members.*who triggered schedule weekly.*kv\/n3 +m1/s,
      );
      expect(await commit(second.replace(/\n {2}sale: .*/, ' {}'))).toMatch(/delete +freeze sale/);
      expect(await plane.freezes.list()).toEqual([]);
    });
  },
);
