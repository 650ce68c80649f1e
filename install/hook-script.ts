/** The shell script with a server's four hooks and their checks. Operators read and edit it. */
import { generatedHeader } from '../activities/hooks/output-terms.ts';
import type { ConfigFlags } from '../activities/server/server-config.ts';
import { requestUrl, socketOf } from '../core/raft/api-address.ts';
import { programs, programNames, type StoreSetting } from '../core/raft/programs.ts';
import { quoted } from '../core/text/shell-word.ts';
import type { ServerAccess } from '../schemas/agent-config.ts';
import type { ClusterSetup, Machine } from './cluster-setup.ts';

/** A server restores its whole snapshot before it responds. */
export const probeSeconds = 600;

export function hookScript(setup: ClusterSetup, machine: Machine): string {
  const setting = setup.hasWal
    ? settingFunctions(programs[setup.program].setting, machine.serverConfig, {
        paths: [],
        ...machine.configFlags,
        command: machine.command,
      })
    : withoutWal(setup.release);
  return `${generatedHeader}${machine.member} (${setup.release}).
set -eu
export LC_ALL=C

unit=${quoted(machine.unit)}
user="user $(id -un 2>/dev/null || true)"
direction=\${QUORUMSHIFT_DIRECTION-forward}
source=\${QUORUMSHIFT_SOURCE_URI-}
target=\${QUORUMSHIFT_TARGET_URI-}

fail() {
  echo "$*" >&2
  exit 1
}

${setting}

${servesFunction(machine.access)}

# A compaction changes no setting.
keeps_family() { [ -n "$source" ] && [ "\${source%%:*}" = "\${target%%:*}" ]; }

directory_of() {
  path=\${1#*://}
  realpath -m "/\${path%%[?]*}"
}

check_repoint() {
  [ "$direction" = back ] || [ "$(directory_of "$source")" = "$(directory_of "$target")" ] ||
    fail "$0 does not change the server's data directory: migrate in place"
  [ "$direction" = forward ] || [ -e "\${config-}" ] || return 0
  keeps_family || check_setting
}

# systemd has no dry run. The last two requests need the same permission as a stop, and leave a unit
# that runs as it is. Exit code 77 means that the check cannot tell.
check_unit() {
  command -v systemctl >/dev/null || fail "systemctl is not on PATH"
  said=$(systemctl show "$unit" -p LoadState -p RefuseManualStop -p RefuseManualStart 2>&1 |
    grep -E '=(not-found|masked|bad-setting|error|yes)$') && fail "the unit $unit has $said"
  if ! systemctl is-active --quiet "$unit"; then
    ! serves >/dev/null 2>&1 || fail "the server runs, but not as the unit $unit: correct unit= in $0"
    [ "$(id -u)" != 0 ] || return 0
    echo "$unit is not running, so the permission of $user cannot be tried" >&2
    exit 77
  fi
  systemctl reset-failed "$unit" 2>/dev/null || said=$(systemctl start "$unit" --job-mode=fail 2>&1) ||
    fail "$user may not stop and start $unit; run the agent as root, or add a polkit rule: $said"
}

# A server that does not serve must still be able to roll back.
check_probe() {
  command -v curl >/dev/null || fail "curl is not on PATH"
  [ "$direction" = forward ] && systemctl is-active --quiet "$unit" || return 0
  for _ in 1 2 3 4 5 6 7 8; do
    said=$(serves 2>&1) && return 0
    sleep 1
  done
  fail "$unit runs, but does not pass the probe: \${said:-it knows no leader}"
}

case \${1-} in
  check-stop) check_unit ;;
  check-repoint) check_repoint ;;
  check-probe) check_probe ;;
  stop)
    # A setting that cannot be changed is found while the server still runs.
    [ "\${QUORUMSHIFT_PHASE-}" != stop ] || check_repoint
    systemctl stop "$unit"
    ;;
  repoint) keeps_family || write_setting "$QUORUMSHIFT_FAMILY" ;;
  start)
    # After several failed starts, systemd would also refuse the start of a rollback.
    systemctl reset-failed "$unit" 2>/dev/null || true
    systemctl start "$unit"
    ;;
  probe)
    end=$(($(date +%s) + ${probeSeconds}))
    until said=$(serves 2>&1); do
      systemctl is-active --quiet "$unit" || fail "$unit is not running: see journalctl -u $unit"
      [ "$(date +%s)" -lt $end ] || fail "$unit does not serve after ${probeSeconds} s: $said"
      sleep 0.5
    done
    ;;
  *) fail "usage: $0 stop|repoint|start|probe|check-stop|check-repoint|check-probe" ;;
esac
`;
}

/**
 * Defines `check_setting` and `write_setting FAMILY`. Agents look for `write_setting` and the
 * variable `config`.
 */
export function settingFunctions(
  setting: StoreSetting,
  serverConfig: string,
  { paths, format = '', command }: ConfigFlags & Pick<Machine, 'command'> = { paths: [] },
): string {
  const program = programNames.find((name) => programs[name].setting.block[0] === setting.block[0]);
  const others = paths.flatMap((path) =>
    path === serverConfig ? [] : ` --also-reads ${quoted(path)}`,
  );
  const words = command?.map((word) => quoted(word));
  const installed =
    words &&
    `elif ${words.map((word) => `[ -e ${word} ]`).join(' && ')}; then\n    ${words.join(' ')} "$@"\n  `;
  return `config=${quoted(serverConfig)}
format=${format && quoted(format)}
memory=\${QUORUMSHIFT_REPLICA_DIR-$(dirname "$0")}/$(basename "$0").setting

# Quorumshift edits the configuration. An agent names its own program in these variables.
setting() {
  set -- setting ${program} --server-config "$config" --config-format "$format"${others.join('')} "$@"
  if [ -n "\${QUORUMSHIFT_PROGRAM-}" ]; then
    "$QUORUMSHIFT_NODE" "$QUORUMSHIFT_PROGRAM" "$@"
  ${installed ?? ''}else
    quorumshift "$@"
  fi || { [ $? = 1 ] && exit 1 || fail "this hook needs Quorumshift 0.8 or later: upgrade the agent"; }
}

check_setting() { setting; }

write_setting() { setting --write "$1" --memory "$memory"; }`;
}

function withoutWal(release: string): string {
  return `# ${release} has only BoltDB, and no setting for its log store.
check_setting() { :; }

write_setting() {
  [ "$1" = boltdb ] || fail "${release} cannot use $1"
}`;
}

function servesFunction(access: ServerAccess): string {
  const { path, pattern, comment } = programs[access.kind].probe;
  return `# ${comment}
serves() {
  ${curl(access, path)} | grep ${quoted(pattern)}
}`;
}

function curl({ url, caFile, certFile, keyFile, serverName }: ServerAccess, path: string): string {
  const target = requestUrl(url, path);
  const values = {
    '--unix-socket': socketOf(url),
    '--cacert': caFile,
    '--cert': certFile,
    '--key': keyFile,
    '--connect-to': serverName && `::${target.hostname}:`,
  };
  if (serverName !== undefined) target.hostname = serverName;
  return [
    "curl --silent --show-error --fail --globoff --noproxy '*' --max-time 5",
    ...Object.entries(values).flatMap(([flag, value]) => (value ? `${flag} ${quoted(value)}` : [])),
    quoted(target.href),
  ].join(' \\\n    ');
}
