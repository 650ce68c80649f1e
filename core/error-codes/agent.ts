/** Errors of agents, control workers and the members that they query. */
import { away, exitCodes, refused, type ErrorDefinition } from './definition.ts';

export const agentErrors = {
  'agent.wrong-machine': {
    ...refused,
    message: 'Cannot run activity: it must reach agent {wanted}: this one is {actual}',
    remedy:
      'Two agents use one machine name. Give each machine a "host" and a "stateDir" of its own in its agent.json, and restart its agent; then "quorumshift resume" the migration. "quorumshift doctor" names both. If the machine was made anew: "quorumshift abandon <replica> --machine-lost <machine>".',
  },
  'agent.other-computer': {
    ...refused,
    message: 'Cannot run activity: it must reach the agent on {wanted}: this one runs on {actual}',
    remedy:
      'Nothing was changed. After a reboot, the migration continues by itself. If the machine was cloned, its status names both agents.',
  },
  'agent.duplicate': {
    ...refused,
    message:
      'Cannot {action}: one agent must answer for machine {host}: two agents do, as after cloning a machine: {agents}',
    remedy:
      'Stop the agent on the clone. Before you start it again, give it its own "host" in agent.json and delete the file "agent-id" in its state directory.',
  },
  'agent.contract-version': {
    ...refused,
    message: 'Cannot run activity: its contract version must be within {supported}: it is {actual}',
    remedy: 'Upgrade the agent or the control worker.',
  },
  'agent.not-started': {
    ...refused,
    message: 'Cannot start the agent of machine {host}: it must become ready: {reason}',
    remedy:
      'Its last lines say why. If a signal ended it, this machine or its Node cannot run a native module: "npm ci" installs those for this Node.',
  },
  'agent.unreachable': {
    ...away,
    message: 'Cannot reach the agent of machine {host}: {reason}',
    remedy: 'Start the agent there; the migration goes on by itself.',
  },
  'control.unreachable': {
    ...away,
    message:
      'Cannot {action} migration of {replica}: a control worker must answer: none did in {waitedMs} ms',
    remedy:
      'Start one ("quorumshift control", or "dev"). Then see the status: the request may have arrived.',
  },
  'member.no-adapter': {
    ...refused,
    message:
      "Cannot {action} {replica}: the agent's configuration must say how its member is asked: {actual}",
    remedy: 'Give its cluster an adapter in the configuration: docs/integrate/cluster-adapters.md.',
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
    message: 'Cannot {action}: a control worker must answer: none did in {waitedMs} ms',
    remedy: 'Start one: "quorumshift control", or "dev".',
  },
} as const satisfies Record<string, ErrorDefinition>;
