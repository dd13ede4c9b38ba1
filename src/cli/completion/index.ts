/** `agent completion`. */
import type { Action } from "../command.ts";

export const completion: Action = {
  name: "completion",
  positionals: "<shell>",
  summary: "Print the completion script for bash, zsh or fish",
  options: {},
  examples: [
    ["completion bash > /etc/bash_completion.d/agent", "Install completion for bash"],
    ['completion zsh > "$fpath[1]/_agent"', "Install completion for zsh"],
    ["completion fish > ~/.config/fish/completions/agent.fish", "Install completion for fish"],
  ],
  load: async () => (await import("./scripts.ts")).handleCompletion,
};
