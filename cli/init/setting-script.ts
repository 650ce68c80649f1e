/**
 * The part of the hook script that selects the log store in the server's configuration. It is shell
 * and awk, because the script runs on machines of which `init` knows nothing else.
 */
import type { StoreSetting } from '../../core/raft/programs.ts';
import { quoted } from '../../core/text/shell-word.ts';

/** HCL and JSON have the same tokens, so one scanner finds the path of each key in both. */
const editFunction = String.raw`
# edit FILE BLOCK FAMILY prints an HCL or JSON file with the family set in the block, and all else
# unchanged. It exits with 3 if the file has no such block, and with 4 if it cannot be edited.
edit() {
  awk -v block="$2" -v family="$3" -v key="$key" -v wal="$wal" -v boltdb="$boltdb" '
    { text = text $0 "\n" }
    END {
      depth = 0
      for (at = 1; at <= length(text); at += n) {
        rest = substr(text, at); c = substr(rest, 1, 1); n = 1
        if (match(rest, /^([ \t\r\n]+|(#|\/\/)[^\n]*)/)) n = RLENGTH
        else if (rest ~ /^\/\*/) n = index(substr(rest, 3), "*/") + 3
        else if (c == "=" || c == ":") assigned = 1
        else if (c == "{" || c == "[") {
          outer = path[depth]; path[++depth] = outer name; list[depth] = (c == "[")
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
      if (!blocks) exit 3
      rest = substr(text, brace + 1)
      json = (text ~ /^[ \t\r\n]*[{]/)
      added = (json ? "\"" key "\": " : key " = ") "\"" wal "\""
      if (!json && match(rest, /^[ \t\r]*((#|\/\/)[^\n]*)?\n/)) {
        brace += RLENGTH; added = "  " added "\n"
      } else if (substr(text, keys ? to + 1 : brace + 1) !~ /^[ \t\r\n]*[}]/) added = added ", "
      value = (family == "wal" ? wal : boltdb)
      head = substr(text, 1, brace); rest = substr(text, brace + 1)
      if (family != "wal" && index(rest, added) == 1) text = head substr(rest, length(added) + 1)
      else if (keys) text = substr(text, 1, from - 1) value substr(text, to)
      else if (family == "wal") text = head added rest
      printf "%s", text
    }
  ' "$1"
}`;

const fileFunctions = String.raw`
# Sets $found to the last of your files that has this block. The server reads them in this order.
find_block() {
  found=
  for file in "$config" "$config"/*; do
    case $file in "$ours") continue ;; "$config" | *.hcl | *.json) ;; *) continue ;; esac
    [ -f "$file" ] || continue
    [ -r "$file" ] || fail "$file is not readable for $user"
    grep -q "$(basename "$1")" "$file" || continue
    edit "$file" "$1" wal >/dev/null && found=$file ||
      [ $? = 3 ] || fail "$file is not valid HCL or JSON, or has $1 twice"
  done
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

# replace FILE TEXT is atomic, and keeps the owner and the mode, even a read-only one.
replace() {
  file=$(realpath "$1")
  mode=644
  rm -f "$file.new"
  if [ -e "$file" ]; then
    [ "$2" != "$(cat "$file")" ] || return 0
    mode=$(stat -c %a "$file")
    cp -p "$file" "$file.new"
    chmod u+w "$file.new"
  fi
  printf '%s\n' "$2" >"$file.new"
  chmod "$mode" "$file.new"
  sync "$file.new"
  mv -f "$file.new" "$file"
  sync "$(dirname "$file")"
}`;

/** Defines `check_setting` and `write_setting FAMILY`. */
export function settingFunctions(setting: StoreSetting, serverConfig: string): string {
  const { block, key, values, isOptional } = setting;
  return `config=${quoted(serverConfig)}
ours=$config/zz-quorumshift.hcl
block=/${block.join('/')} key=${key} wal=${values.wal} boltdb=${values.boltdb}
${editFunction}
${fileFunctions}

# Sets $found to the file to change.
check_setting() {
  ${checkLines(setting).join('\n  ')}
}
${isOptional ? ownFileFunction(setting) : ''}
write_setting() {
  check_setting${isOptional ? '\n  [ "$found" != "$ours" ] || { write_ours "$1"; return; }' : ''}
  text=$(edit "$found" $block "$1")
  replace "$found" "$text"${isOptional ? '\n  remove_ours' : ''}
}`;
}

function checkLines({ block, isOptional, isMerged, rival }: StoreSetting): string[] {
  const lacks = `fail "$config has no block '${block.join(' ')}': correct config= in $0"`;
  return [
    '[ -e "$config" ] || fail "$config does not exist: correct config= in $0"',
    rival && `find_block /${rival.block.join('/')}`,
    rival &&
      `[ -z "$found" ] || [ "$direction" = back ] ||
    fail "$found has ${rival.block.at(-1)}, which the server refuses beside ${block.at(-1)}: ${rival.remedy}"`,
    'find_block $block',
    isMerged && '# The server merges the blocks, so our file overrides one key of those before it.',
    isMerged && String.raw`[ -f "$config" ] || expr "x$found" \> "x$ours" >/dev/null || found=`,
    isOptional && '[ -n "$found" ] || [ -f "$config" ] || found=$ours',
    `[ -n "$found" ] || ${lacks}`,
    'require_replaceable "$found"',
  ].filter((line) => typeof line === 'string');
}

function ownFileFunction({ block, key }: StoreSetting): string {
  const text = block.reduceRight(
    (inner, name) => `${name} { ${inner} }`,
    String.raw`${key} = \"$value\"`,
  );
  return `
remove_ours() {
  [ ! -e "$ours" ] || { rm -f "$ours" && sync "$config"; }
}

# A rollback removes the file, unless an earlier migration had written it.
write_ours() {
  [ "$1" = wal ] && value=$wal || value=$boltdb
  text="${text}"
  note='# replaces the setting of an earlier migration'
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
