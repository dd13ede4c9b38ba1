/** Commands about the program itself. */
import { type Action, type Group, text, yes } from "../command.ts";

const shell = (name: string, example: string, root: () => Group): Action => ({
  name,
  isOffline: true,
  summary: `Print the completion script for ${name}`,
  examples: [[example, "Install the completion script"]],
  load: async () => (await import("./completion.ts")).completionFor(name, root()),
});

/** `root` gives the command tree to complete, which includes this command. */
export const completion = (root: () => Group): Group => ({
  name: "completion",
  summary: "Generate shell completion scripts",
  examples: [["completion bash > /etc/bash_completion.d/etcdctl", "Install bash completion for all users"]],
  commands: [
    shell("bash", "completion bash | source /dev/stdin", root),
    shell("fish", "completion fish | source", root),
    shell("zsh", "completion zsh > ~/.zfunc/_etcdctl", root),
  ],
});

export const version: Action = {
  name: "version",
  isOffline: true,
  summary: "Print the version",
  examples: [["version", "Print the program and API versions"]],
  load: async () => (await import("./version.ts")).handleVersion,
};

/** The front knows it by name. */
export const help: Action = {
  name: "help",
  takes: "[COMMAND]",
  summary: "Show the help of a command",
  examples: [["help lease grant", "Show the help of lease grant"]],
  load: async () => {
    throw new Error("help must be handled by the entry point");
  },
};

export const options = (root: () => Group): Action => ({
  name: "options",
  isOffline: true,
  summary: "Show the global options",
  examples: [["options", "List the commands and the options that all of them accept"]],
  async load() {
    const { helpOf } = await import("../help.ts");
    return async ({ terminal }) => terminal.out(`${helpOf(root(), [])}\n`);
  },
});

export const migrate: Action = {
  name: "migrate",
  summary: "Do nothing: the v2 and v3 APIs share one store, so no migration is needed",
  flags: [
    text("data-dir", "Path to the member's data directory"),
    text("wal-dir", "No effect"),
    yes("no-ttl", "No effect"),
    text("transformer", "Not supported: no keys are migrated"),
  ],
  examples: [["migrate --data-dir /var/lib/etcd", "Confirm that no migration is needed"]],
  load: async () => (await import("./migrate.ts")).handleMigrate,
};
