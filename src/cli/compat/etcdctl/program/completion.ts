/** `etcdctl completion SHELL`: a script with every command and its flags, made from the tables that --help is made from. */
import { type Command, flagsOf, type Handler } from "../command.ts";
import { helpFlag } from "../flags.ts";
import { globalFlags } from "../global-flags.ts";

/** What may come next behind the words of `path`: commands, or flags. */
interface Choice {
  readonly path: string;
  readonly next: readonly string[];
}

export function completionFor(shell: string, root: Command): Handler {
  return async ({ terminal }) => {
    const all = choices(root, "", []);
    terminal.out(shell === "fish" ? fish(all) : shell === "zsh" ? zsh(all) : bash(all));
  };
}

function choices(command: Command, path: string, flags: readonly string[]): Choice[] {
  const own = [...flags, ...flagsOf([command]).map(({ name }) => `--${name}`)];
  if (!("commands" in command)) return [{ path, next: own }];
  const below = command.commands.flatMap((each) => choices(each, `${path} ${each.name}`.trim(), own));
  return [{ path, next: command.commands.map(({ name }) => name) }, ...below];
}

const everywhere = [...globalFlags, helpFlag].map(({ name }) => `--${name}`).join(" ");

function bash(all: readonly Choice[]): string {
  const cases = all.map(({ path, next }) => `    "${path}") next="${next.join(" ")}" ;;\n`).join("");
  return `# etcdctl completion for bash
_etcdctl() {
  local word path="" next="" at
  for ((at = 1; at < COMP_CWORD; at++)); do
    word=\${COMP_WORDS[at]}
    [[ $word == -* ]] || path="\${path:+$path }$word"
  done
  case "$path" in
${cases}  esac
  [[ \${COMP_WORDS[COMP_CWORD]} == -* ]] && next="$next ${everywhere}"
  COMPREPLY=($(compgen -W "$next" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _etcdctl etcdctl
`;
}

/** zsh reads bash's script with a little help of its own. */
function zsh(all: readonly Choice[]): string {
  return `#compdef etcdctl
autoload -U +X bashcompinit && bashcompinit
${bash(all)}`;
}

function fish(all: readonly Choice[]): string {
  const lines = all.map(({ path, next }) => {
    const words = next.map((each) => each.replace(/^--/, ""));
    if (words.length === 0) return "";
    const seen =
      path === ""
        ? "__fish_use_subcommand"
        : path
            .split(" ")
            .map((word) => `__fish_seen_subcommand_from ${word}`)
            .join("; and ");
    if (next[0]!.startsWith("--"))
      return words.map((word) => `complete -c etcdctl -n "${seen}" -l ${word}\n`).join("");
    return `complete -c etcdctl -n "${seen}" -f -a "${words.join(" ")}"\n`;
  });
  const global = everywhere.split(" ").map((flag) => `complete -c etcdctl -l ${flag.slice(2)}\n`);
  return `# etcdctl completion for fish\n${lines.join("")}${global.join("")}`;
}
