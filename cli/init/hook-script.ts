/** The shell script with a server's four hooks. Operators read and edit it. */
import { quoted } from '../../core/text/shell-word.ts';
import type { ServerAccess } from '../../schemas/agent-config.ts';
import type { ClusterSetup, Machine } from './cluster-setup.ts';

/** A server restores its whole snapshot before it responds. */
export const probeSeconds = 600;

export function hookScript(setup: ClusterSetup, machine: Machine): string {
  return `#!/bin/sh
# Quorumshift's hooks for the server ${machine.member} (${setup.release}).
set -eu

unit=${quoted(machine.unit)}

fail() {
  echo "$*" >&2
  exit 1
}

${settingFunctions(setup, machine)}

${servesFunction(machine.access)}

case \${1-} in
  stop)
    # A setting that cannot be changed is found while the server still runs.
    [ "\${QUORUMSHIFT_PHASE-}" != stop ] || check_setting
    systemctl stop "$unit"
    ;;
  repoint) write_setting "$QUORUMSHIFT_FAMILY" ;;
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
  *) fail "usage: $0 stop|repoint|start|probe" ;;
esac
`;
}

function settingFunctions({ program, hasWal, release }: ClusterSetup, machine: Machine): string {
  if (!hasWal) {
    return `# ${release} has only BoltDB, and refuses a setting for its log store.
check_setting() { :; }

write_setting() {
  [ "$1" = boltdb ] || fail "${release} cannot use $1"
}`;
  }
  if (program === 'vault') return vaultFunctions(machine.serverConfig);
  const block = String.raw`raft_logstore { backend = \"$1\" }`;
  return `config=${quoted(machine.serverConfig)}

check_setting() {
  [ -d "$config" ] && [ -w "$config" ] || fail "$config is not a writable directory"
}

# The server reads its files in alphabetical order, and the last value counts.
write_setting() {
  file=$config/zz-quorumshift.hcl
  echo "${program === 'nomad' ? `server { ${block} }` : block}" >"$file.new"
  chmod 644 "$file.new"
  sync "$file.new"
  mv "$file.new" "$file"
  sync "$config"
}`;
}

/** Vault does not merge `storage` blocks of several files, so the operator's own file is edited. */
function vaultFunctions(serverConfig: string): string {
  return String.raw`config=${quoted(serverConfig)}

# Prints the configuration for a family. Only the line raft_wal differs.
edited() {
  awk -v family="$1" '
    /^[ \t]*raft_wal[ \t]*=[ \t]*"?[a-z]+"?[ \t\r]*((#|\/\/).*)?$/ { next }
    /raft_wal"?[ \t]*[=:]/ && !/^[ \t]*(#|\/\/)/ { inline = 1 }
    { print }
    /^[ \t]*storage[ \t]+"?raft"?[ \t]*[{][ \t\r]*((#|\/\/).*)?$/ {
      blocks++
      if (family == "wal") print "  raft_wal = \"true\""
    }
    END { exit inline || (family == "wal" && blocks != 1) }
  ' "$config" || fail "$config needs one line 'storage \"raft\" {', and raft_wal on a line of its own"
}

check_setting() {
  edited wal >/dev/null
  [ -w "$(dirname "$(realpath "$config")")" ] || fail "the directory of $config is not writable"
}

write_setting() {
  text=$(edited "$1")
  [ "$text" != "$(cat "$config")" ] || return 0
  file=$(realpath "$config")
  cp -p "$file" "$file.new"
  printf '%s\n' "$text" >"$file.new"
  sync "$file.new"
  mv "$file.new" "$file"
  sync "$(dirname "$file")"
}`;
}

/** Neither request needs a token. */
function servesFunction(access: ServerAccess): string {
  if (access.kind === 'vault') {
    return `# A sealed server passes. The rollout waits until it is unsealed, and shows that reason.
serves() {
  ${curl(access, 'sys/health?standbyok=true&perfstandbyok=true&sealedcode=200')}
}`;
  }
  return `# The server has rejoined when it knows the leader.
serves() {
  ${curl(access, 'status/leader')} | grep :
}`;
}

function curl({ url, caFile, certFile, keyFile, serverName }: ServerAccess, path: string): string {
  const target = new URL(`${url.replace(/\/+$/, '')}/v1/${path}`);
  const values = {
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
