/** The completion scripts. They pass the line to `agent __complete` (complete.ts) and never evaluate its output. */
import type { Handler } from "../command.ts";
import { usageError } from "../errors.ts";

/** Exit code of `agent __complete` that makes the shell complete a file name. */
export const wantsFiles = 3;

const bash = `# bash completion for agent
_agent() {
  local found
  COMPREPLY=()
  found=$("\${1/#\\~/$HOME}" __complete bash "\${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null </dev/null)
  if [[ $? == ${wantsFiles} ]]; then compopt -o default; fi
  if [[ -n $found ]]; then mapfile -t COMPREPLY <<<"$found"; fi
}
complete -F _agent agent
`;

const zsh = `#compdef agent
_agent() {
  local found
  found=$("\${(Q)words[1]/#\\~/$HOME}" __complete zsh "\${(j: :)words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null </dev/null)
  if [[ $? == ${wantsFiles} ]]; then
    compset -P '--[^=]#='
    _files
  elif [[ -n $found ]]; then
    compadd -- "\${(@f)found}"
  fi
}
if [[ $funcstack[1] == _agent ]]; then _agent "$@"; else compdef _agent agent; fi
`;

const fish = `# fish completion for agent
function __agent_complete
    set -l program (string replace -r '^~' -- $HOME (commandline -opc)[1])
    set -l line (commandline -pc | string collect)
    $program __complete fish "$line" 2>/dev/null </dev/null
    if test $status = ${wantsFiles}
        set -l word (commandline -ct)
        # fish completes file names for a command that it does not know.
        complete -C "__agent_files $word"
    end
end
complete -c agent -e
complete -c agent -f -a '(__agent_complete)'
`;

export const scripts: ReadonlyMap<string, string> = new Map(Object.entries({ bash, zsh, fish }));

export const handleCompletion: Handler = async (given, terminal) => {
  const shell = given.text("shell");
  const script = scripts.get(shell);
  if (script === undefined)
    throw usageError(`agent completion: "${shell}" is not one of ${[...scripts.keys()].join(", ")}`);
  terminal.out(script);
  return 0;
};
