/** Commands about the program itself. */
import { type Action, type Group, text, yes } from "../command.ts";

const shell = (name: string, example: string, root: () => Group): Action => ({
  name,
  takes: "",
  summary: `Completion for ${name}`,
  flags: [],
  examples: [[example, "in this shell, now"]],
  load: async () => (await import("./completion.ts")).completionFor(name, root()),
});

/** `root` gives the command tree to complete, which includes this command. */
export const completion = (root: () => Group): Group => ({
  name: "completion",
  summary: "Let the shell complete commands and flags",
  flags: [],
  examples: [["completion bash > /etc/bash_completion.d/etcdctl", "for everybody"]],
  commands: [
    shell("bash", "completion bash | source /dev/stdin", root),
    shell("fish", "completion fish | source", root),
    shell("zsh", "completion zsh > ~/.zfunc/_etcdctl", root),
  ],
});

export const version: Action = {
  name: "version",
  takes: "",
  summary: "Show the version",
  flags: [],
  examples: [["version", "of this program, and of the API"]],
  load: async () => (await import("./version.ts")).handleVersion,
};

/** The front knows it by name. */
export const help: Action = {
  name: "help",
  takes: "[COMMAND]",
  summary: "How to use a command",
  flags: [],
  examples: [["help lease grant", "the same as lease grant --help"]],
  load: async () => {
    throw new Error("the front answers help");
  },
};

export const migrate: Action = {
  name: "migrate",
  takes: "",
  summary: "From a v2 store to a v3 one, which is the same here: nothing to do",
  flags: [
    text("data-dir", "data directory of the member"),
    text("wal-dir", "not needed"),
    yes("no-ttl", "not needed"),
    text("transformer", "refused: no value is touched"),
  ],
  examples: [["migrate --data-dir /var/lib/etcd", "says so, and that is all"]],
  load: async () => (await import("./migrate.ts")).handleMigrate,
};
