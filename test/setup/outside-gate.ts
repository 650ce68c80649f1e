/** The test files that only `npm test -- --all` runs, each with its reason. */
export const onlyAll: Readonly<Record<string, string>> = {
  'activities/preflight/acls.test.ts': 'activities/steps/owners moves owners and permissions too',
  'activities/steps/engines.test.ts': 'e2e/replica/live migrates through RocksDB and SQLite too',
  'activities/steps/in-place.test.ts': 'decisions/in-place has its decisions',
  'activities/steps/late-attempts.test.ts':
    'Stalls at every operation. The simulator has late attempts at random',
  'activities/steps/lost-source.test.ts':
    'decisions/rollback and decisions/stopped have its decisions',
  'activities/steps/lost-target.test.ts':
    'decisions/rollback and decisions/stopped have its decisions',
  'api/busy-server.test.ts': 'Loads the server for a while. api/requests has its limits',
  'api/changes.test.ts': 'api/rollouts and api/one-run start and steer runs too',
  'api/events.test.ts': 'web/overview follows a stream of events too',
  'api/generated-clients/clients.test.ts':
    'Generates and compiles two clients. api/openapi checks the forms that they need',
  'api/hung-temporal.test.ts':
    'Waits for real deadlines. api/gate and worker/call-deadlines have its decisions',
  'api/roles.test.ts': 'api/team-routes calls every route with every role',
  'api/schemathesis.test.ts':
    'Fuzzes every route. api/openapi and api/team-routes check the routes against the document',
  'api/teams.test.ts':
    'api/limit-verdict has its decisions, and api/team-routes the refusals of a real API',
  'cli/bad-input.test.ts': 'cli/remedies and cli/unsound-state check refusals too',
  'cli/copy.test.ts':
    'docs/tutorials runs the command, and storage/image/copy-state tests the copy',
  'cli/init.test.ts': 'cli/hook-script runs the script that init writes',
  'cli/inspect-directory.test.ts':
    'cli/inspect runs the command, and storage/families/ reads the same directories',
  'cli/loaded-modules.test.ts':
    'Starts each command to list its modules, which affects only its speed',
  'cli/setup.test.ts':
    'Starts the command for each role and user. api/deploy-files checks the units',
  'control/audit-chain.test.ts': 'control/audit tests the log too',
  'control/control-commands.test.ts':
    'control/tokens and control/audit test what the commands call',
  'control/doctor-and-diff.test.ts':
    'Needs a real agent. worker/temporal-connection runs doctor too',
  'control/freezes.test.ts':
    'control/freeze-answers and simulation/scripted/freezes have the rules',
  'control/machines-down.test.ts': 'Needs QUORUMSHIFT_LONG=1 and an idle machine',
  'control/postgres.test.ts': 'control/control-store and control/store-copies use PostgreSQL too',
  'control/windows-by-minute.test.ts':
    'Reads a clock for each minute. The simulator waits for windows too',
  'docs/api-example.test.ts': 'api/rollouts sends its requests too',
  'docs/family-tutorial.test.ts':
    'Installs two packages, and checks LMDB. storage/families/modules/ loads and checks a family too',
  'docs/guides.test.ts': 'api/rollouts sends its requests too, and control/apply applies a file',
  'docs/hashicorp-tutorials.test.ts': 'e2e/machines/migrate rolls out real servers too',
  'docs/rollout-tutorials.test.ts': 'e2e/hashicorp/signed-fleet rolls out a fleet too',
  'e2e/alerts.test.ts': 'Waits minutes for the scrapes of Prometheus and for a missed schedule',
  'e2e/cluster/cluster-shapes.test.ts':
    'workflows/cluster-next-action and simulation/rollout have the shapes and failure policies',
  'e2e/cluster/cluster.test.ts':
    'workflows/cluster-next-action has its decisions, and e2e/machines/migrate rolls out real servers',
  'e2e/cluster/five-nodes.test.ts':
    'Needs QUORUMSHIFT_LONG=1. simulation/availability has five voters too',
  'e2e/dev-status.test.ts': 'Checks texts of dev, which docs/tutorials runs',
  'e2e/dev.test.ts': 'Starts dev again for each of its failures. docs/tutorials runs dev too',
  'e2e/failures/busy-processes.test.ts': 'Waits for the time-outs of stopped processes',
  'e2e/failures/interrupted-start.test.ts': 'e2e/demo interrupts a start too',
  'e2e/failures/kill-at-random.test.ts':
    'e2e/failures/kill kills in the phases, and the simulator at random',
  'e2e/failures/lost-disk.test.ts':
    'host/disk-checks/lost-disks loses disks too, and decisions/rollback has the decisions',
  'e2e/failures/machine-down.test.ts':
    'Waits out absences in real time. The simulator has absent agents too',
  'e2e/failures/recover.test.ts': 'decisions/recovery and worker/recovery-plan have its decisions',
  'e2e/failures/starved.test.ts':
    'Freezes processes for minutes. workflows/early-events has the tasks that time out',
  'e2e/fleet/apply.test.ts': 'control/apply and control/apply-schedules have the rules',
  'e2e/fleet/audit-trail.test.ts': 'control/audit tests the log',
  'e2e/fleet/changed-members.test.ts': 'workflows/cluster-amendment has the rules',
  'e2e/fleet/cloned-machine.test.ts': 'workflows/second-agent and the simulator clone machines too',
  'e2e/fleet/commands-through-api.test.ts':
    'api/rollouts and api/http-client send these requests too',
  'e2e/fleet/daily-check.test.ts': 'control/fleet-health has its findings and notifications',
  'e2e/fleet/discovery.test.ts': 'control/discovered-groups assembles the groups',
  'e2e/fleet/failing-tasks.test.ts':
    'Waits for the time-outs of failing workflow tasks. e2e/replay keeps the histories replayable',
  'e2e/fleet/fleet-simulation.test.ts':
    'Migrates 24 replicas. simulation/rollout checks the same limits',
  'e2e/fleet/fleet.test.ts':
    'workflows/fleet-next-action and simulation/rollout have its decisions, and e2e/hashicorp/signed-fleet runs a fleet',
  'e2e/fleet/freezes.test.ts': 'simulation/scripted/freezes has the rules',
  'e2e/fleet/gone-workflows.test.ts': 'simulation/rollout terminates runs too',
  'e2e/fleet/hand-over.test.ts':
    'e2e/replica/continued-as-new continues a run too, and e2e/replay has the histories',
  'e2e/fleet/holds-in-outages.test.ts':
    'Waits for time-outs and a rescue. simulation/scripted/kept-holds has the rules',
  'e2e/fleet/last-report.test.ts': 'simulation/rollout delays reports too',
  'e2e/fleet/late-orders.test.ts':
    'Waits for the time-outs of lost orders, which simulation/rollout loses too',
  'e2e/fleet/late-runs.test.ts': 'simulation/scripted/schedule has the rules',
  'e2e/fleet/local-pause.test.ts':
    'Waits for rescues. decisions/rescue and simulation/scripted/machine-view have the rules',
  'e2e/fleet/long-waits.test.ts':
    'Soaks in real time. e2e/replica/continued-as-new continues a run too',
  'e2e/fleet/lossless-resume.test.ts': 'simulation/scripted/lossless-resume has the rules',
  'e2e/fleet/lost-databases.test.ts':
    'control/store-copies restores the store, and simulation/stopped resumes from a record',
  'e2e/fleet/lost-namespace.test.ts':
    'Waits the minute for which the SDK repeats a refused poll. e2e/failures/process-start starts the workers',
  'e2e/fleet/production-temporal.test.ts': 'Needs QUORUMSHIFT_LONG=1, and builds a Temporal server',
  'e2e/fleet/request-timing.test.ts':
    'workflows/early-events and simulation/rollout send requests at such moments',
  'e2e/fleet/schedules.test.ts':
    'e2e/signing/followed-inventory runs a real schedule too, and simulation/scripted/schedule has the rules',
  'e2e/fleet/shared-store.test.ts': 'Waits for failovers. control/ tests the store on PostgreSQL',
  'e2e/fleet/two-operators.test.ts': 'simulation/rollout has two operators too',
  'e2e/fleet/unattended.test.ts':
    'workflows/fleet-next-action and simulation/rollout have deadlines and blocked clusters',
  'e2e/fleet/unfollowed-runs.test.ts':
    'Needs five failing rollouts. workflows/notices has the rules',
  'e2e/fleet/upgrade-obstacles.test.ts':
    'Builds the previous release. worker/handover hands runs over too',
  'e2e/fleet/upgrade-waits.test.ts':
    'Leaves twenty migrations open for each release. worker/handover reads their recorded histories',
  'e2e/fleet/upgrade.test.ts':
    'Builds the previous release, and runs both. worker/handover and simulation/scripted/handover hand runs over too',
  'e2e/fleet/witness.test.ts': 'core/witnesses has the rules',
  'e2e/hashicorp/compaction.test.ts':
    'e2e/hashicorp/signed-fleet compacts real servers, and storage/families/hashicorp/ the files of Nomad',
  'e2e/hashicorp/consul.test.ts': 'e2e/hashicorp/signed-fleet compacts Consul too',
  'e2e/hashicorp/gates.test.ts': 'control/gates and simulation/scripted/gates have its decisions',
  'e2e/hashicorp/lost-seal.test.ts':
    'activities/preflight/seal has the check, and simulation/scripted/unattended the repeated start',
  'e2e/hashicorp/outages.test.ts': 'simulation/availability has sealed servers too',
  'e2e/hashicorp/start-files.test.ts':
    'Starts some sixty real servers. activities/preflight/start-files has the same cases',
  'e2e/hashicorp/vault.test.ts': 'e2e/machines/migrate migrates Vault too',
  'e2e/in-place/recover.test.ts':
    'decisions/in-place and activities/steps/in-place-crash have the steps',
  'e2e/machines/enroll-again.test.ts':
    'Runs enroll some thirty times. cli/enroll-plan has the rules',
  'e2e/machines/enroll-timer.test.ts':
    'Replaces every server of two clusters. cli/enroll-replacements has the rules',
  'e2e/machines/enroll-unattended.test.ts':
    'Waits out the restarts of systemd. simulation/scripted/unattended has the rules',
  'e2e/machines/enroll.test.ts':
    'Packs a release, and boots five machines. cli/enroll-plan has the rules, and e2e/hashicorp/signed-fleet a signed fleet',
  'e2e/machines/logins.test.ts': 'Boots two machines. remote/waits has the rules',
  'e2e/machines/migrate-faults.test.ts':
    'Waits out a cut connection and a reboot. worker/rescue has the rescues',
  'e2e/machines/migrate-full-disk.test.ts':
    'Fills the disks of five clusters. activities/steps/full-disk and workflows/low-space have the rules',
  'e2e/machines/migrate-gate.test.ts': 'simulation/scripted/gates has its decisions',
  'e2e/machines/migrate-guide.test.ts': 'e2e/machines/migrate runs the command too',
  'e2e/machines/migrate-logins.test.ts': 'Boots a server. remote/logins has the rules',
  'e2e/machines/migrate-nomad.test.ts': 'Needs machines of its own. remote/first-run has the rules',
  'e2e/machines/migrate-platforms.test.ts':
    'Emulates arm64, packs a release and waits out a soak. remote/runtimes has the rules',
  'e2e/machines/migrate-stuck.test.ts':
    'Waits for failing workflow tasks. e2e/replay keeps the histories replayable',
  'e2e/machines/migrate-troubles.test.ts':
    'Waits out step-downs and probes. cli/migrate-next-move and the simulator have the rules',
  'e2e/machines/migrate-upgrade.test.ts': 'Builds earlier releases, and boots five clusters',
  'e2e/machines/migrate-versions.test.ts':
    'Boots four clusters of older servers. storage/families/hashicorp/fixtures reads real servers’ files',
  'e2e/machines/migrate-waits.test.ts': 'Waits out real time limits. remote/waits has the rules',
  'e2e/machines/openbao.test.ts':
    'Needs a bao, which no package source has. activities/members/openbao has its recorded answers',
  'e2e/machines/production.test.ts': 'Deploys by hand what e2e/machines/enroll installs',
  'e2e/machines/shared-machines.test.ts':
    'Boots six machines, and installs packages. activities/preflight/ and remote/ have the rules',
  'e2e/machines/sites.test.ts':
    'activities/preflight/ and simulation/availability have the checks of a site',
  'e2e/machines/unit-stops.test.ts':
    'Boots four clusters, and waits out systemd. activities/preflight/unit-stops has the rules',
  'e2e/replica/adopt.test.ts': 'simulation/stopped loses workflows in any phase',
  'e2e/replica/agent-log.test.ts':
    'Checks the log of a migration, which e2e/replica/happy-path runs',
  'e2e/replica/group-lease.test.ts': 'workflows/group-next-action has its decisions',
  'e2e/replica/hooks.test.ts': 'docs/tutorials migrates and rolls back a node with hooks',
  'e2e/replica/late-requests.test.ts':
    'workflows/cancel and simulation/stopped send requests at such moments',
  'e2e/replica/low-space.test.ts':
    'workflows/low-space and activities/steps/full-disk have the rules',
  'e2e/replica/operator.test.ts': 'simulation/stopped has an operator with the same requests',
  'e2e/replica/replacement.test.ts': 'activities/steps/replacement has the steps',
  'e2e/replica/safeguards.test.ts': 'simulation/scripted/safeguards has the decisions',
  'e2e/replica/watched-end.test.ts': 'cli/watch has the exit codes',
  'e2e/schedules/commands.test.ts':
    'e2e/signing/followed-inventory has a real schedule, and simulation/scripted/schedule the rules',
  'e2e/signing/changed-rollouts.test.ts':
    'workflows/cluster-amendment and worker/signed-orders have the rules',
  'e2e/signing/rescue.test.ts': 'Waits five minutes. simulation/scripted/rescue has the rules',
  'e2e/signing/resume.test.ts': 'simulation/scripted/resume has the rules',
  'e2e/signing/second-agent.test.ts':
    'workflows/second-agent and core/clone-detection have the rules',
  'e2e/signing/signed-recovery.test.ts': 'e2e/signing/signed-migrations resumes signed runs too',
  'e2e/signing/signed-rollouts.test.ts':
    'worker/signed-orders has the rules, and e2e/signing/followed-inventory runs a signed fleet',
  'e2e/time-skipping/clusters.test.ts': 'simulation/rollout also waits for days on a virtual clock',
  'e2e/time-skipping/fleets.test.ts': 'simulation/rollout also waits for days on a virtual clock',
  'host/faults/host-faults.test.ts':
    'host/faults/full-disk, host/mirror/live-faults and host/mirror/slow-mirror have faults too',
  'host/handover/handover.test.ts':
    'host/handover/handover-kill and integrations/cpp/hand-back hand storage over too',
  'host/mirror/live-interleaved.test.ts':
    'host/mirror/live-random-faults and soak/live-soak interrupt live migrations too',
  'host/mirror/live-migration.test.ts':
    'e2e/replica/live and host/mirror/live-writes migrate under writes too',
  'host/mirror/live-rollback.test.ts': 'decisions/live and simulation/live have the rollbacks',
  'host/mirror/promotion.test.ts': 'host/mirror/promotion-crash promotes a mirror too',
  'host/protocol/host-bounds.test.ts': 'host/protocol/stream-limits has limits too',
  'host/protocol/large-entries.test.ts': 'storage/families/large-entries stores such entries too',
  'host/protocol/whole-tree.test.ts': 'activities/steps/snapshot-tree moves such trees too',
  'host/replicas/idle-groups.test.ts':
    'Opens hundreds of groups. host/storage-host serves several too',
  'host/replicas/registered-replicas.test.ts': 'host/storage-host serves replicas too',
  'host/service/busy-pair.test.ts': 'host/mirror/live-writes migrates under writes too',
  'host/service/every-pair.test.ts':
    'storage/replication/conformance pairs the families, and the rest of host/service/ runs the service',
  'host/service/full-target.test.ts':
    'decisions/live has its decisions, and e2e/replica/live fills a real disk',
  'integrations/braft/braft-live.test.ts': 'Needs braft (BRAFT_ROOT), which no package source has',
  'integrations/cpp/earlier-host.test.ts':
    'Needs QUORUMSHIFT_LONG=1, and builds an earlier release',
  'integrations/cpp/host-away.test.ts':
    'integrations/cpp/random-operations kills the storage host too',
  'integrations/cpp/mutations.test.ts':
    'integrations/cpp/random-operations makes the same calls at random',
  'integrations/cpp/own-storage.test.ts':
    'integrations/cpp/hand-back and integrations/cpp/without-host own their storage too',
  'integrations/cpp/rocksdb-other-openers.test.ts':
    'Builds an earlier release. storage/engines/failing-recovery has the same power losses',
  'integrations/go/members.test.ts':
    'integrations/go/replacement asks a real cluster about its members too',
  'package/examples.test.ts': 'package/library runs a program on the packed package too',
  'package/install-command.test.ts': 'Builds a copy of the checkout three times',
  'package/light-client.test.ts': 'Installs and bundles the client, which api/http-client runs',
  'package/release.test.ts':
    'Installs and compresses every dependency. package/library tests the packed package',
  'simulation/kept.test.ts': 'simulation/chosen replays the saved plans that add the most branches',
  'simulation/reach.test.ts': 'Runs 600 seeds. The other files of simulation/ run a sample',
  'storage/families/hashicorp/bolt-reader.test.ts':
    'storage/families/hashicorp/differential compares with bbolt too',
  'storage/families/hashicorp/file-order.test.ts':
    'activities/steps/vault-db copies and proves a vault.db too',
  'storage/families/hashicorp/msgpack-versions.test.ts':
    'storage/families/hashicorp/differential runs the real libraries too',
  'storage/families/many-tables.test.ts':
    'Writes a long log to count open files. storage/conformance reads RocksDB’s logs too',
  'storage/families/modules/fault-checks.test.ts':
    'storage/families/modules/family-modules checks a family too',
  'storage/families/read-only-place.test.ts':
    'Mounts read-only places for each family. storage/conformance opens each one too',
  'web/demo-gate.test.ts': 'simulation/scripted/gates has its decisions',
  'web/forms.test.ts': 'core/written-amounts has the parsers',
  'web/host-alarms.test.ts': 'decisions/mirror and core/view/replica-view have the alarms',
  'web/incident.test.ts': 'Suspends Temporal and kills workers. simulation/ compares the screens',
  'web/live-members.test.ts':
    'Runs the demo. activities/preflight/storage-host-check has the check',
  'web/many-clusters.test.ts': 'Follows a very large fleet. web/overview has the same page',
  'web/pending-requests.test.ts': 'Waits for time-outs. core/view/pending-request has the rules',
  'web/scheduled-runs.test.ts': 'Waits for a cron time. control/run-identity has its decisions',
  'web/starting.test.ts': 'web/overview uses a browser too, and api/rollouts sends these requests',
  'web/steering.test.ts': 'api/rollouts sends the page’s requests too',
  'worker/certificate-rotation.test.ts': 'Waits for each process to read its certificates again',
  'worker/unruly-runs.test.ts': 'Waits for timeouts of workflow tasks, and for a worker to give up',
  'worker/worker-failures.test.ts':
    'Waits out the limits of the SDK. e2e/failures/process-start starts the workers',
  'worker/workflow-bundle.test.ts':
    'Bundles the workflows again and again. Every real worker loads the bundle',
};
