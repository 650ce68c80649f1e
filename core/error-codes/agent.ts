/** Errors of agents, control workers and the members that they query. */
import { retry } from '../text/advice.ts';
import { advising, away, exitCodes, refused, type ErrorDefinition } from './definition.ts';

export const agentErrors = {
  'agent.wrong-machine': {
    ...refused,
    message: 'The activity is meant for agent {wanted}, but reached agent {actual}',
    ...advising(
      'Two agents use the same machine name. Give each machine its own "host" and "stateDir" in agent.json, restart the agents, and ',
      retry('run "quorumshift resume <replica> --lift none"'),
      '. "quorumshift doctor" lists both agents. If the machine was rebuilt, run "quorumshift abandon <replica> --machine-lost <machine>", or in a rollout follow "quorumshift cluster status <cluster>".',
    ),
  },
  'agent.other-computer': {
    ...refused,
    message: 'The activity is meant for the agent on {wanted}, but reached the agent on {actual}',
    remedy:
      'Nothing was changed. After a reboot, the migration continues automatically. If the machine was cloned, the status lists both agents.',
  },
  'agent.duplicate': {
    ...refused,
    message:
      'Cannot {action}: two agents answer for machine {host}, which happens when a machine is cloned ({agents})',
    remedy:
      'Stop the agent on the clone. Before you start it again, give it its own "host" in agent.json and delete the file "agent-id" in its state directory.',
  },
  'agent.contract-version': {
    ...refused,
    message:
      'Cannot run the activity: its contract version is {actual}, and this agent supports {supported}',
    remedy: 'Upgrade the agent or the control worker.',
  },
  'agent.not-started': {
    ...refused,
    message: 'The agent of machine {host} did not become ready: {reason}',
    remedy:
      'See the last lines of its log. If a signal killed it, a native module may not match this machine or its Node version. Run "npm ci" to install the matching modules.',
  },
  'agent.unreachable': {
    ...away,
    message: 'Cannot reach the agent of machine {host}: {reason}',
    remedy:
      'Compare the name with "host" in the agent’s configuration, and start that agent. A migration that has already started then continues automatically.',
  },
  'control.unreachable': {
    ...away,
    message:
      'Cannot {action} the migration of {replica}: no control worker answered within {waitedMs} ms',
    remedy:
      'Start a control worker ("quorumshift control" or "quorumshift dev"). Then check the status, because the request may have arrived. To hold a node back without a worker, run "quorumshift pause --local <replica>" on its machine.',
  },
  'hold.too-many': {
    ...refused,
    message: 'Cannot hold {subject} once more, because {actual}',
    remedy:
      'Nothing was changed. Its status names the holds that stand. Lift those that are outdated, or run "quorumshift freeze create --cluster <cluster> --reason <text>".',
  },
  'hold.kept': {
    ...refused,
    exitCode: exitCodes.holdKept,
    message: 'The {action} of {subject} is queued, because {reason}',
    remedy:
      'You need not repeat it. The control store has it, and the run takes it when it continues. After at most 15 seconds, no further node gets permission to stop or cut over. A node that has its permission already may still be stopped, and is started again unless you run "quorumshift pause --local <replica>" on its machine.',
  },
  'hold.not-on-machine': {
    ...refused,
    exitCode: exitCodes.holdNotOnMachine,
    message:
      'The {action} of {subject} is queued, because {reason}, but it has not reached every machine. To keep a stopped node from being started, run {commands}',
    remedy:
      'You need not repeat it. The control store has it, and the run takes it when it continues. Until then, an agent may start its stopped node again, by default after five minutes.',
  },
  'hold.not-kept': {
    ...away,
    message: 'Cannot {action} {subject}, because {reason}, and the control store does not answer',
    remedy:
      'Do not rely on this request. Start the store’s database and "quorumshift control --config <file>", and repeat it. To hold a node back meanwhile, run "quorumshift pause --local <replica>" on its machine.',
  },
  'member.no-adapter': {
    ...refused,
    message: 'Cannot {action} {replica}: {actual}',
    remedy:
      'Configure a status adapter for the cluster in agent.json. See docs/integrate/cluster-adapters.md.',
  },
  'member.cannot-transfer': {
    ...refused,
    message: 'Cannot transfer the leadership of {replica}: {reason}',
    remedy:
      'Restart the leader yourself, so that another member is elected. With "stopLeader: true" in its policy, a rollout stops such a leader itself.',
  },
  'member.transfer-failed': {
    retryable: true,
    httpStatus: 502,
    exitCode: exitCodes.unreachable,
    message: 'Cannot transfer the leadership from {replica} to {to}: {reason}',
    remedy:
      'Check that the cluster has a leader and that the member has caught up. The rollout tries again.',
  },
  'control.no-worker': {
    ...away,
    message: 'Cannot {action}: no control worker answered within {waitedMs} ms',
    remedy: 'Start a control worker ("quorumshift control" or "quorumshift dev").',
  },
  'migrate.unreachable': {
    ...away,
    message: 'Cannot run commands as root on {machine}: {reason}',
    remedy:
      'Check that "ssh <destination> sudo -S true" works, and run the command again. --ssh <server>=<destination> gives a server another SSH name.',
  },
  'migrate.no-leader': {
    ...refused,
    message: '{reason}',
    remedy:
      'The cluster probably has no leader. See the server’s log, start or unseal the other servers, and run the command again.',
  },
  'migrate.refused': {
    ...refused,
    message: 'Cannot migrate on {machine}: {reason}',
    remedy: 'Correct that, and run the command again. See docs/operate/migrate.md.',
  },
  'migrate.unfinished': {
    ...refused,
    message: 'Cannot finalize: {reason}',
    remedy:
      'Run the command without --finalize to migrate and soak the remaining servers, or with --rollback to undo the migration.',
  },
  'migrate.exposed': {
    ...refused,
    message:
      'Other users of this machine could steer the migration, because its Temporal server cannot have a private network namespace: {reason}',
    remedy:
      'Run the command on Linux, with "unshare" and "ip", as root or with unprivileged user namespaces. If you trust every account and program on this machine, add --trust-local-users.',
  },
  'migrate.disk-full': {
    ...refused,
    message: 'The cluster cannot be examined, and these disks are full:{disks}\n  {reason}',
    remedy: 'Free some space as described. A dry run never trims. See docs/operate/compaction.md.',
  },
  'enroll.refused': {
    ...refused,
    message: 'Cannot change the enrollment of {subject}: {reason}',
    remedy: 'Correct that, and run the command again. See docs/operate/enroll.md.',
  },
  'enroll.incomplete': {
    ...refused,
    exitCode: exitCodes.partly,
    message: 'The command has stopped after it began to change {changed}. {reason}',
    remedy: 'Correct the cause, and run the command again to finish the rest.',
  },
  'enroll.no-temporal': {
    ...away,
    message:
      'The enrollment of {cluster} has changed nothing, because its agents could not reach Temporal:{problems}',
    remedy:
      'Let the servers connect to Temporal, or give their address for it with --agent-address. If it requires credentials, name the agents’ own with --temporal-env.',
  },
} as const satisfies Record<string, ErrorDefinition>;
