/**
 * `quorumshift completion`: scripts for shells, made from the declarations of the commands. They
 * contain every word, so that completing starts no process.
 */
import type { Command } from 'commander';

import { assert } from '../../core/errors.ts';

interface Word {
  readonly word: string;
  readonly text: string;
}

/**
 * The words that may follow a command such as `cluster pause`. The empty command is the program.
 */
interface Place {
  readonly path: string;
  readonly words: readonly Word[];
}

const scripts = { bash: bashScript, zsh: zshScript, fish: fishScript } as const;

/** @param command of a program that has every command with its options */
export async function completion(
  shell: keyof typeof scripts,
  _options: unknown,
  { parent }: Command,
): Promise<void> {
  assert(parent !== null, 'a command belongs to the program');
  process.stdout.write(scripts[shell](placesOf(parent, '')));
}

function placesOf(command: Command, path: string): Place[] {
  const { commands, options } = command;
  const words = [
    ...commands.map((one) => ({ word: one.name(), text: one.description() })),
    ...options
      .filter(({ hidden, long }) => !hidden && long !== undefined)
      .map(({ long, description }) => ({ word: long ?? '', text: description })),
  ];
  const below = commands.flatMap((one) => placesOf(one, `${path} ${one.name()}`.trim()));
  return [{ path, words }, ...below];
}

/**
 * Finds which command the words before the cursor name; options and arguments may come in between.
 */
function pathLoop(places: readonly Place[], words: string): string {
  const known = places.map(({ path }) => `'${path}'`).filter((path) => path !== "''");
  return `  local at= word
  for word in ${words}; do
    case "\${at:+$at }$word" in
      ${known.join('|')}) at="\${at:+$at }$word" ;;
    esac
  done`;
}

/** If nothing matches, file names are completed. */
function bashScript(places: readonly Place[]): string {
  const cases = places.map(
    ({ path, words }) => `    '${path}') words='${words.map(({ word }) => word).join(' ')}' ;;`,
  );
  return `# Completion of quorumshift for bash, made by "quorumshift completion bash".
_quorumshift() {
${pathLoop(places, '"${COMP_WORDS[@]:1:COMP_CWORD-1}"')}
  local words=
  case "$at" in
${cases.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _quorumshift quorumshift
`;
}

function zshScript(places: readonly Place[]): string {
  const entry = ({ word, text }: Word) => quoted(`${word}:${text}`);
  const cases = places.map(
    ({ path, words }) => `    '${path}') entries=(${words.map(entry).join(' ')}) ;;`,
  );
  return `#compdef quorumshift
# Completion of quorumshift for zsh, made by "quorumshift completion zsh".
_quorumshift() {
${pathLoop(places, '"${(@)words[2,CURRENT-1]}"')}
  local -a entries
  case "$at" in
${cases.join('\n')}
  esac
  _describe quorumshift entries || _files
}
if [ "$funcstack[1]" = _quorumshift ]; then _quorumshift "$@"; else compdef _quorumshift quorumshift; fi
`;
}

function fishScript(places: readonly Place[]): string {
  const known = places.map(({ path }) => quoted(path)).filter((path) => path !== "''");
  const lines = places.flatMap(({ path, words }) =>
    words.map(({ word, text }) => {
      const isOption = word.startsWith('--');
      const what = isOption ? `-l ${word.slice(2)}` : `-f -a ${word}`;
      return `complete -c quorumshift -n '__quorumshift_at "${path}"' ${what} -d ${quoted(text)}`;
    }),
  );
  return `# Completion of quorumshift for fish, made by "quorumshift completion fish".
function __quorumshift_at
    set -l known ${known.join(' ')}
    set -l at
    for word in (commandline -opc)[2..-1]
        if contains -- (string join ' ' -- $at $word) $known
            set -a at $word
        end
    end
    test "$at" = "$argv[1]"
end
${lines.join('\n')}
`;
}

/** Quotes a word for any of the three shells. */
function quoted(text: string): string {
  return `'${text.replaceAll("'", '’')}'`;
}
