#!/bin/sh
# Quorumshift's hooks for the server s (Vault 2.0).
set -eu
export LC_ALL=C

unit=vault
user="user $(id -un 2>/dev/null || true)"
direction=${QUORUMSHIFT_DIRECTION-forward}
source=${QUORUMSHIFT_SOURCE_URI-}
target=${QUORUMSHIFT_TARGET_URI-}

fail() {
  echo "$*" >&2
  exit 1
}

config=/etc/vault.d/vault.hcl
format=
ours=$config/zz-quorumshift.hcl
block=/storage/raft key=raft_wal wal=true boltdb=false
former=/backend/raft adds=0 own=
memory=${QUORUMSHIFT_REPLICA_DIR-$(dirname "$0")}/$(basename "$0").setting
migration=${QUORUMSHIFT_MIGRATION-none}

# edit FILE BLOCK FAMILY prints an HCL or JSON file with the family set in the block, and all else
# unchanged. It exits with 3 if the file has no such block, and with 4 if it cannot be edited.
# Without a family, it prints the present value.
edit() {
  awk -v block="$2" -v family="$3" -v key="$key" -v wal="$wal" -v boltdb="$boltdb" \
    -v former="$former" -v adds="$adds" -v own="$own" '
    # The text with an item at the beginning of the block that opens at this position.
    function with(at, item,  rest) {
      rest = substr(text, at + 1)
      if (!at) item = item "\n"
      else if (!json && match(rest, /^[ \t\r]*((#|\/\/)[^\n]*)?\n/)) {
        at += RLENGTH; item = "  " item "\n"
      } else if (rest !~ /^[ \t\r\n]*[}]/) item = item ", "
      return substr(text, 1, at) item substr(text, at + 1)
    }
    # Removes an item that with() has added, and returns whether there was one.
    function drop(at, item,  rest) {
      rest = substr(text, at + 1)
      if (!at) item = item "\n"
      else if (!json && match(rest, /^[ \t\r]*((#|\/\/)[^\n]*)?\n/)) {
        at += RLENGTH; item = "  " item "\n"
      } else if (substr(rest, length(item) + 1) !~ /^[ \t\r\n]*[}]/) item = item ", "
      if (substr(text, at + 1, length(item)) != item) return 0
      text = substr(text, 1, at) substr(text, at + 1 + length(item))
      return 1
    }
    { text = text $0 "\n" }
    END {
      depth = around = 0
      parent = block; sub(/\/[^\/]*$/, "", parent)
      for (at = 1; at <= length(text); at += n) {
        rest = substr(text, at); c = substr(rest, 1, 1); n = 1
        if (match(rest, /^([ \t\r\n]+|(#|\/\/)[^\n]*)/)) n = RLENGTH
        else if (rest ~ /^\/\*/) n = index(substr(rest, 3), "*/") + 3
        else if (c == "=" || c == ":") assigned = 1
        else if (c == "{" || c == "[") {
          outer = path[depth]; path[++depth] = outer name; list[depth] = (c == "[")
          if (path[depth] == former && former != "") path[depth] = block
          if (c == "{" && path[depth] == parent) around = at
          if (c == "{" && path[depth] == block) { blocks++; brace = at }
          name = ""; assigned = 0
        } else if (c == "}" || c == "]") depth--
        else if (c != ",") {
          if (match(rest, /^<<-?[A-Za-z0-9_]+/)) {
            mark = substr(rest, 3, RLENGTH - 2); sub(/-/, "", mark)
            if (!match(rest, "\n[ \t]*" mark "\r?\n")) exit 4
          } else if (!match(rest, /^("([^"\\]|\\.)*"|[A-Za-z0-9_.+-]+)/)) exit 4
          n = RSTART + RLENGTH - 1; quote = (c == "\"")
          if (assigned) {
            if (path[depth] name == block "/" key) {
              keys++; from = at + quote; to = at + n - quote
            }
            name = ""; assigned = 0
          } else if (!list[depth]) name = name "/" substr(rest, 1 + quote, n - 2 * quote)
        }
      }
      if (depth != 0 || blocks > 1 || keys > 1) exit 4
      if (family == "") { printf "%s", keys ? substr(text, from, to - from) : ""; exit blocks ? 0 : 3 }
      json = (text ~ /^[ \t\r\n]*[{]/)
      line = (json ? "\"" key "\": " : key " = ") "\"" wal "\""
      whole = substr(block, length(parent) + 2)
      whole = (json ? "\"" whole "\": { " line " }" : whole " { " line " }")
      if (!blocks && (!adds || (parent != "" && !around))) exit 3
      if (family == "wal" && !keys) text = (blocks ? with(brace, line) : with(around, whole))
      else if (keys && (family == "wal" || own != "" ||
          !(adds && drop(around, whole) || drop(brace, line)))) {
        value = (own != "" ? own : family == "wal" ? wal : boltdb)
        text = substr(text, 1, from - 1) value substr(text, to)
      }
      printf "%s", text
    }
  ' "$1"
}

# find_block BLOCK PATH... sets $found to the last of your files that has this block. The server
# reads them in this order.
find_block() {
  found= wanted=$1
  shift
  for given; do
    for file in "$given" "$given"/*; do
      case $file in
        "$ours") continue ;;
        "$given" | *.hcl | *.json) ;;
        *) [ -n "$format" ] || continue ;;
      esac
      [ -f "$file" ] || continue
      [ -r "$file" ] || fail "$file is not readable for $user"
      grep -q "$(basename "$wanted")" "$file" || continue
      edit "$file" "$wanted" "" >/dev/null && found=$file ||
        [ $? = 3 ] || fail "$file is not valid HCL or JSON, or has $wanted twice"
    done
  done
}

# Keeps your own value before it is changed. A rollback gets it as $own, if it selects this family.
own_value() {
  value=$(edit "$found" $block "") || true
  if [ -n "$value" ] && selects "$value" "$1"; then
    own=$value
  elif [ "$direction" = forward ]; then
    [ -n "$value" ] && [ -w "$(dirname "$memory")" ] || return 0
    replace "$memory" "$migration $value"
  elif [ -f "$memory" ] && read -r by value <"$memory" && [ "$by" = "$migration" ]; then
    ! selects "$value" "$1" || own=$value
  fi
}

selects() {
  case $1 in wal | 1 | [tT]*) [ "$2" = wal ] ;; *) [ "$2" != wal ] ;; esac
}

require_replaceable() {
  file=$(realpath "$1")
  [ -w "$(dirname "$file")" ] || fail "the directory of $file is not writable for $user"
  [ -e "$file" ] || return 0
  ! mountpoint -q "$file" 2>/dev/null || fail "$file is a mount point: mount its directory instead"
  if [ "$(id -u)" = 0 ]; then
    [ -w "$file" ] || fail "$file is immutable"
  else
    [ -O "$file" ] || fail "$file does not belong to $user, who could not keep its owner"
  fi
}

# replace FILE TEXT is atomic, and keeps the last newlines, the owner and even a read-only mode.
replace() {
  file=$(realpath "$1")
  mode=644 ending='
'
  rm -f "$file.new"
  if [ -e "$file" ]; then
    [ "$2" != "$(cat "$file")" ] || return 0
    ending=$(cat "$file" && echo .)
    ending=${ending#"$(cat "$file")"}
    mode=$(stat -c %a "$file")
    cp -p "$file" "$file.new"
    chmod u+w "$file.new"
  fi
  printf %s "$2${ending%.}" >"$file.new"
  chmod "$mode" "$file.new"
  sync "$file.new"
  mv -f "$file.new" "$file"
  sync "$(dirname "$file")"
}

# Sets $found to the file to change.
check_setting() {
  [ -e "$config" ] || fail "$config does not exist: correct config= in $0"
  find_block $block "$config"
  [ -n "$found" ] || ! grep -rqsE '^[^#]*ha_(storage|backend)' "$config" ||
    fail "$config has no block 'storage raft', and the log store of ha_storage is not migrated"
  [ -n "$found" ] || fail "$config has no block 'storage raft': correct config= in $0"
  require_replaceable "$found"
}

write_setting() {
  # A setting that has gone with its file needs no undoing.
  [ -e "$config" ] || [ "$direction $1" != "back boltdb" ] || return 0
  check_setting
  own_value "$1"
  text=$(edit "$found" $block "$1")
  replace "$found" "$text"
}

# A sealed server passes. The rollout waits until it is unsealed, and shows that reason.
serves() {
  curl --silent --show-error --fail --globoff --noproxy '*' --max-time 5 \
    'http://server.invalid/v1/sys/health?standbyok=true&perfstandbyok=true&sealedcode=200' | grep initialized
}

# A compaction changes no setting.
keeps_family() { [ -n "$source" ] && [ "${source%%:*}" = "${target%%:*}" ]; }

directory_of() {
  path=${1#*://}
  realpath -m "/${path%%[?]*}"
}

check_repoint() {
  [ "$direction" = back ] || [ "$(directory_of "$source")" = "$(directory_of "$target")" ] ||
    fail "$0 does not change the server's data directory: migrate in place"
  [ "$direction" = forward ] || [ -e "${config-}" ] || return 0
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
  fail "$unit runs, but does not pass the probe: ${said:-it knows no leader}"
}

case ${1-} in
  check-stop) check_unit ;;
  check-repoint) check_repoint ;;
  check-probe) check_probe ;;
  stop)
    # A setting that cannot be changed is found while the server still runs.
    [ "${QUORUMSHIFT_PHASE-}" != stop ] || check_repoint
    systemctl stop "$unit"
    ;;
  repoint) keeps_family || write_setting "$QUORUMSHIFT_FAMILY" ;;
  start)
    # After several failed starts, systemd would also refuse the start of a rollback.
    systemctl reset-failed "$unit" 2>/dev/null || true
    systemctl start "$unit"
    ;;
  probe)
    end=$(($(date +%s) + 600))
    until said=$(serves 2>&1); do
      systemctl is-active --quiet "$unit" || fail "$unit is not running: see journalctl -u $unit"
      [ "$(date +%s)" -lt $end ] || fail "$unit does not serve after 600 s: $said"
      sleep 0.5
    done
    ;;
  *) fail "usage: $0 stop|repoint|start|probe|check-stop|check-repoint|check-probe" ;;
esac
