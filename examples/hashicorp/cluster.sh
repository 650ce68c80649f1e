#!/usr/bin/env bash
# Three servers of Consul, Nomad or Vault on 127.0.0.1, for the tutorials. They talk to nothing else.
#
#   cluster.sh up DIR consul|nomad|vault PORT   start them, and wait until all three vote
#   cluster.sh unseal DIR                       unseal every Vault server that is sealed
#   cluster.sh down DIR                         stop them; the data stays
#
# Server nN serves its API on PORT+N, and has its files in DIR/nN. DIR/token holds a token with only
# the permissions that Quorumshift needs. DIR/bin/systemctl stands in for systemd, with the units
# n1, n2 and n3. If DIR/tls has ca.pem, cert.pem and key.pem, the API requires mutual TLS.
set -euo pipefail

fail() { echo "cluster.sh: $*" >&2; exit 1; }
[ $# -ge 2 ] || { sed -n '2,/^set /s/^# \{0,1\}//p' "$0" >&2; exit 2; }
self=$(realpath "$0")
command=$1
dir=$(realpath -m "$2")
shift 2

tls=$dir/tls
scheme=http
curl=(curl --silent --fail --noproxy '*' --max-time 30)
if [ -d "$tls" ]; then
  scheme=https
  curl+=(--cacert "$tls/ca.pem" --cert "$tls/cert.pem" --key "$tls/key.pem")
fi

program() { cat "$dir/program"; }
api_port() { echo $(($(<"$dir/port") + $1)); }
raft_port() { api_port $(($1 + 3)); }
gossip_port() { api_port $(($1 + 6)); }

# call N METHOD PATH [BODY]
call() {
  local token=()
  [ ! -s "$dir/admin-token" ] || token=(--header "X-$(program)-Token: $(<"$dir/admin-token")")
  "${curl[@]}" "${token[@]}" --request "$2" ${4:+--data "$4"} \
    "$scheme://127.0.0.1:$(api_port "$1")/v1/$3"
}

# The first string that a JSON text has under this name.
field() { grep -oE "\"$1\":\[?\"[^\"]*" | sed -n '1s/.*"//p'; }

wait_for() {
  local end=$((SECONDS + 120))
  until "$@" >/dev/null; do
    [ $SECONDS -lt $end ] || fail "not within 120 s: $*. The logs are in $dir/n?/log"
    sleep 0.2
  done
}

# The settings of snapshots are small, so that the logs are cut within seconds.
configure_consul() {
  cat <<END
server = true
bootstrap_expect = 3
node_name = "n$1"
data_dir = "$dir/n$1/data"
bind_addr = "127.0.0.1"
retry_join = ["127.0.0.1:$(gossip_port 1)", "127.0.0.1:$(gossip_port 2)"]
retry_interval = "1s"
ports {
  $scheme = $(api_port "$1")
  $([ $scheme = http ] || echo 'http = -1')
  server = $(raft_port "$1")
  serf_lan = $(gossip_port "$1")
  serf_wan = -1
  dns = -1
}
disable_update_check = true
disable_coordinates = true
raft_snapshot_interval = "5s"
raft_snapshot_threshold = 200
raft_trailing_logs = 500
acl { enabled = true, default_policy = "deny" }
performance { raft_multiplier = 2 }
autopilot { server_stabilization_time = "1s" }
END
  [ $scheme = http ] || cat <<END
verify_incoming_https = true
ca_file = "$tls/ca.pem"
cert_file = "$tls/cert.pem"
key_file = "$tls/key.pem"
END
  # Since 1.14, a server opens a fixed port for gRPC unless it is configured not to.
  [[ $(consul version) =~ ^Consul\ v1\.([0-9]|1[0-3])\. ]] ||
    printf 'ports { grpc_tls = -1 }\npeering { enabled = false }\n'
}

# Without a client, which would probe the addresses of cloud providers.
configure_nomad() {
  cat <<END
name = "n$1"
data_dir = "$dir/n$1/data"
bind_addr = "127.0.0.1"
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
ports { http = $(api_port "$1"), rpc = $(raft_port "$1"), serf = $(gossip_port "$1") }
disable_update_check = true
server {
  enabled = true
  bootstrap_expect = 3
  raft_snapshot_interval = "5s"
  raft_snapshot_threshold = 200
  raft_trailing_logs = 500
  server_join {
    retry_join = ["127.0.0.1:$(gossip_port 1)", "127.0.0.1:$(gossip_port 2)"]
    retry_interval = "1s"
  }
}
acl { enabled = true }
autopilot { server_stabilization_time = "1s" }
consul {
  address = "unix://$dir/no-consul"
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
END
  [ $scheme = http ] || cat <<END
tls {
  http = true
  verify_https_client = true
  ca_file = "$tls/ca.pem"
  cert_file = "$tls/cert.pem"
  key_file = "$tls/key.pem"
}
END
}

configure_vault() {
  local listener='tls_disable = true' join=''
  if [ $scheme = https ]; then
    listener="tls_cert_file = \"$tls/cert.pem\", tls_key_file = \"$tls/key.pem\""
    listener+=", tls_client_ca_file = \"$tls/ca.pem\", tls_require_and_verify_client_cert = true"
    join="leader_ca_cert_file = \"$tls/ca.pem\", leader_client_cert_file = \"$tls/cert.pem\""
    join+=", leader_client_key_file = \"$tls/key.pem\""
  fi
  cat <<END
api_addr = "$scheme://127.0.0.1:$(api_port "$1")"
cluster_addr = "https://127.0.0.1:$(raft_port "$1")"
disable_mlock = true
listener "tcp" {
  address = "127.0.0.1:$(api_port "$1")"
  cluster_address = "127.0.0.1:$(raft_port "$1")"
  $listener
}
storage "raft" {
  path = "$dir/n$1/data"
  node_id = "n$1"
  performance_multiplier = 2
  snapshot_interval = "5s"
  snapshot_threshold = 200
  trailing_logs = 500
  autopilot_reconcile_interval = "1s"
  autopilot_update_interval = "500ms"
  retry_join {
    leader_api_addr = "$scheme://127.0.0.1:$(api_port 1)"
    $join
  }
}
END
}

bootstrap_acl() { call 1 PUT acl/bootstrap | field SecretID >"$dir/admin-token"; }

prepare_consul() {
  wait_for bootstrap_acl
  local rules='agent_prefix \"\" { policy = \"read\" } operator = \"write\"'
  call 1 PUT acl/policy "{\"Name\": \"quorumshift\", \"Rules\": \"$rules\"}" >/dev/null
  call 1 PUT acl/token '{"Policies": [{"Name": "quorumshift"}]}' | field SecretID >"$dir/token"
}

# Only a management token may read the Raft configuration.
prepare_nomad() {
  wait_for bootstrap_acl
  call 1 POST acl/token '{"Name": "quorumshift", "Type": "management"}' |
    field SecretID >"$dir/token"
  # Nomad refuses variables until its keyring is ready.
  wait_for call 1 PUT var/cluster-is-up '{"Items": {"up": "yes"}}'
  call 1 DELETE var/cluster-is-up >/dev/null
}

prepare_vault() {
  local keys rules kind=secret
  wait_for call 1 GET sys/seal-status
  # A server with a seal stanza unseals itself, and has only recovery keys.
  [[ $(call 1 GET sys/seal-status) != *'"recovery_seal":true'* ]] || kind=recovery
  keys=$(call 1 PUT sys/init "{\"${kind}_shares\": 1, \"${kind}_threshold\": 1}")
  [ $kind = recovery ] || field keys <<<"$keys" >"$dir/unseal-key"
  field root_token <<<"$keys" >"$dir/admin-token"
  wait_for unseal 1
  wait_for call 1 POST sys/storage/raft/autopilot/configuration '{"server_stabilization_time": "1s"}'
  call 1 POST sys/mounts/kv '{"type": "kv"}'
  for path in storage/raft/configuration storage/raft/autopilot/{state,configuration} ha-status; do
    rules+="path \\\"sys/$path\\\" { capabilities = [\\\"read\\\"] } "
  done
  rules+='path \"sys/step-down\" { capabilities = [\"update\", \"sudo\"] }'
  call 1 PUT sys/policies/acl/quorumshift "{\"policy\": \"$rules\"}"
  call 1 POST auth/token/create '{"policies": ["quorumshift"]}' | field client_token >"$dir/token"
  for n in 2 3; do wait_for unseal $n; done
}

unseal() {
  [[ $(call "$1" GET sys/seal-status) != *'"sealed":false'* ]] || return 0
  [ -f "$dir/unseal-key" ] || return 1
  [[ $(call "$1" PUT sys/unseal "{\"key\": \"$(<"$dir/unseal-key")\"}") == *'"sealed":false'* ]]
}

three_voters() {
  local path=operator/raft/configuration
  [ "$(program)" != vault ] || path=sys/storage/raft/configuration
  [ "$(call 1 GET $path | grep -oi '"voter":true' | wc -l)" = 3 ]
}

# The pid file alone does not count, because the number may belong to another process by now.
running() { [ -f "$dir/$1/pid" ] && grep -qsaF "=$dir/$1/config" "/proc/$(<"$dir/$1/pid")/cmdline"; }

# The command line is empty before the last thread has closed its files and released its locks.
ended() { ! grep -qs '^State:.[^Z]' "/proc/$1"/task/*/status; }

start() {
  running "$1" && return
  local arguments
  case $(program) in
    consul) arguments=(agent "-config-dir=$dir/$1/config") ;;
    nomad) arguments=(agent "-config=$dir/$1/config") ;;
    vault) arguments=(server "-config=$dir/$1/config") ;;
  esac
  # No proxy, token or cloud setting of the caller reaches the server.
  env -i PATH="$PATH" HOME="$dir/$1" TMPDIR="${TMPDIR:-/tmp}" DBUS_SESSION_BUS_ADDRESS=disabled: \
    setsid "$(program)" "${arguments[@]}" </dev/null >>"$dir/$1/log" 2>&1 &
  echo $! >"$dir/$1/pid"
  until running "$1" || ended $!; do sleep 0.02; done
}

stop() {
  running "$1" || return 0
  local pid
  pid=$(<"$dir/$1/pid")
  kill "$pid"
  wait_for ended "$pid"
}

stop_all() {
  for unit in n1 n2 n3; do stop $unit & done
  wait
}

case $command in
  up)
    command -v "${1:?consul, nomad or vault}" >/dev/null || fail "$1 is not on PATH"
    mkdir -p "$dir/bin" "$dir"/n{1,2,3}/{config,data}
    echo "$1" >"$dir/program"
    echo "${2:?PORT}" >"$dir/port"
    printf '#!/bin/bash\nexec %q systemctl %q "$@"\n' "$self" "$dir" >"$dir/bin/systemctl"
    chmod +x "$dir/bin/systemctl"
    trap 'for unit in n1 n2 n3; do stop $unit; done' EXIT
    for n in 1 2 3; do
      "configure_$1" $n >"$dir/n$n/config/server.hcl"
      start n$n
    done
    "prepare_$1"
    wait_for three_voters
    trap - EXIT
    ;;
  unseal) for n in 1 2 3; do unseal $n || true; done ;;
  down) stop_all ;;
  systemctl)
    case $1 in
      start | stop) "$1" "$2" ;;
      reset-failed) ;;
      show) [ -d "$dir/$2/config" ] || echo LoadState=not-found ;;
      is-active) running "${!#}" ;;
      *) fail "the stand-in for systemctl has no command $1" ;;
    esac
    ;;
  *) fail "no command $command" ;;
esac
