/** The texts of the unit and the launchers that `migrate` keeps on a machine while it is open. */
import { launcherVariable } from '../core/migrate-launcher.ts';
import { quoted } from '../core/text/shell-word.ts';

/** Returns the unit that runs the agent by `command`, also after a reboot. */
export function migrateUnitText(command: string): string {
  return `[Unit]
Description=Quorumshift's agent, until "quorumshift migrate" has finished
After=network.target remote-fs.target
StartLimitIntervalSec=0

[Service]
User=root
ExecStart=${command}
Restart=always
RestartSec=1
# Steps survive a kill, and a node that a hook has started must outlive the agent.
KillSignal=SIGKILL
SuccessExitStatus=SIGKILL
KillMode=process

[Install]
WantedBy=multi-user.target
`;
}

/** Returns a script that runs `command` with the agent's configuration and state directory. */
export function migrateLauncherText(
  command: string,
  agent: { readonly configFile: string; readonly stateDir: string },
): string {
  return `#!/bin/sh
export ${launcherVariable}=${agent.configFile} QUORUMSHIFT_STATE_DIR=${quoted(agent.stateDir)}
exec ${command} "$@"
`;
}
