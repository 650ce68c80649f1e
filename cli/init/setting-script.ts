/**
 * The part of the hook script that selects the log store in the server's configuration. It is shell
 * and awk, because the script runs on machines of which `init` knows nothing else.
 */
import type { ConfigFlags } from '../../activities/server/server-config.ts';
import type { StoreSetting } from '../../core/raft/programs.ts';
import { quoted } from '../../core/text/shell-word.ts';

/** HCL and JSON have the same tokens, so one scanner finds the path of each key in both. */
const editFunction = String.raw`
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
}`;

const fileFunctions = String.raw`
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
    ending=${'${ending#"$(cat "$file")"}'}
    mode=$(stat -c %a "$file")
    cp -p "$file" "$file.new"
    chmod u+w "$file.new"
  fi
  printf %s "$2${'${ending%.}'}" >"$file.new"
  chmod "$mode" "$file.new"
  sync "$file.new"
  mv -f "$file.new" "$file"
  sync "$(dirname "$file")"
}`;

/** Defines `check_setting` and `write_setting FAMILY`. */
export function settingFunctions(
  setting: StoreSetting,
  serverConfig: string,
  { paths, format }: ConfigFlags = { paths: [] },
): string {
  const { block, formerWord, key, values, isOptional } = setting;
  const former = formerWord === undefined ? '' : `/${block.with(0, formerWord).join('/')}`;
  const others = paths.filter((path) => path !== serverConfig);
  return `config=${quoted(serverConfig)}
format=${format === undefined ? '' : quoted(format)}
ours=$config/zz-quorumshift.hcl
block=/${block.join('/')} key=${key} wal=${values.wal} boltdb=${values.boltdb}
former=${former} adds=${isOptional ? 1 : 0} own=
memory=\${QUORUMSHIFT_REPLICA_DIR-$(dirname "$0")}/$(basename "$0").setting
migration=\${QUORUMSHIFT_MIGRATION-none}
${editFunction}
${fileFunctions}

# Sets $found to the file to change.
check_setting() {
  ${checkLines(setting, others).join('\n  ')}
}
${isOptional ? ownFileFunction(setting) : ''}
write_setting() {
  # A setting that has gone with its file needs no undoing.
  [ -e "$config" ] || [ "$direction $1" != "back boltdb" ] || return 0
  check_setting${isOptional ? '\n  [ "$found" != "$ours" ] || { write_ours "$1"; return; }' : ''}
  own_value "$1"
  text=$(edit "$found" $block "$1")
  replace "$found" "$text"${isOptional ? '\n  remove_ours' : ''}
}`;
}

function checkLines(
  { block, isOptional, isMerged, rival }: StoreSetting,
  others: readonly string[],
): string[] {
  const lacks = `$config has no block '${block.join(' ')}'`;
  const paths = ['"$config"', ...others.map((path) => quoted(path))].join(' ');
  return [
    '[ -e "$config" ] || fail "$config does not exist: correct config= in $0"',
    isMerged && '# With -config-format=json, the server reads every file as JSON.',
    isMerged && '! has_only_json || ours=$config/zz-quorumshift.json',
    rival && `found=\n  [ "$direction" = back ] || find_block /${rival.block.join('/')} ${paths}`,
    rival &&
      `[ -z "$found" ] ||
    fail "$found has ${rival.block.at(-1)}, which the server refuses beside ${block.at(-1)}: ${rival.remedy}"`,
    'find_block $block "$config"',
    isMerged && '# The server merges the blocks, so our file overrides one key of those before it.',
    isMerged && String.raw`[ -f "$config" ] || expr "x$found" \> "x$ours" >/dev/null || found=`,
    isOptional && '[ -n "$found" ] || [ -f "$config" ] || found=$ours',
    isOptional && '[ -n "$found" ] || ! edit "$config" $block wal >/dev/null || found=$config',
    !isOptional &&
      `[ -n "$found" ] || ! grep -rqsE '^[^#]*ha_(storage|backend)' ${paths} ||
    fail "${lacks}, and the log store of ha_storage is not migrated"`,
    `[ -n "$found" ] || fail "${lacks}: correct config= in $0"`,
    'require_replaceable "$found"',
  ].filter((line) => typeof line === 'string');
}

function ownFileFunction({ block, key }: StoreSetting): string {
  const text = block.reduceRight(
    (inner, name) => `${name} { ${inner} }`,
    String.raw`${key} = \"$value\"`,
  );
  const json = [...block, key].reduceRight(
    (inner, name) => String.raw`{\"${name}\": ${inner}}`,
    String.raw`\"$value\"`,
  );
  return `
has_only_json() {
  [ "$format" != json ] && [ ! -e "$config/zz-quorumshift.json" ] || return 0
  for file in "$config"/*; do
    [ -d "$file" ] || [ "$(cat "$file" 2>/dev/null | tr -d '[:space:]' | cut -c1)" = '{' ] || return 1
  done
}

remove_ours() {
  [ ! -e "$ours" ] || { rm -f "$ours" && sync "$config"; }
}

# A rollback removes the file, unless an earlier migration had written it.
write_ours() {
  [ "$1" = wal ] && value=$wal || value=$boltdb
  text="${text}"
  note='# replaces the setting of an earlier migration'
  # JSON has no comments, so its note is white space.
  case $ours in *.json) text="${json}" note='  ' ;; esac
  if grep -qsF "$text" "$ours"; then
    return 0
  elif [ "$direction" = forward ]; then
    [ ! -e "$ours" ] || text="$text $note"
    replace "$ours" "$text"
  elif grep -qsF "$note" "$ours"; then
    replace "$ours" "$text"
  else
    remove_ours
  fi
}
`;
}
