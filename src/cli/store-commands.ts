/**
 * `agent get`, `agent lease grant` and so on are the commands of etcdctl under the agent's name: same flags, same output. `agent kv get` is
 * `agent get`. What the agent has itself (member, snapshot, status) stays as it is.
 */
import { nextWord } from "./compat/etcdctl/find.ts";
import { agentFlags } from "./store-flags.ts";

const names: ReadonlySet<string> = new Set([
  "get",
  "put",
  "del",
  "txn",
  "compaction",
  "watch",
  "lease",
  "endpoint",
  "move-leader",
  "alarm",
  "defrag",
  "downgrade",
  "make-mirror",
  "lock",
  "elect",
  "auth",
  "user",
  "role",
  "check",
]);
const ofKeys: ReadonlySet<string> = new Set(["get", "put", "del", "txn", "compaction", "watch"]);

/** The line for etcdctl; null if it is one of the agent's own. Flags may stand before the command. */
export function storeLine(words: readonly string[]): readonly string[] | null {
  const at = nextWord(words, 0, agentFlags);
  const before = words.slice(0, at);
  const [first, ...rest] = words.slice(at);
  if (first === "help") {
    const line = storeLine(rest);
    return line && [...before, "help", ...line];
  }
  if (first === "kv" && rest[0] !== undefined && ofKeys.has(rest[0])) return [...before, ...rest];
  return first !== undefined && names.has(first) ? words : null;
}

export const storeCommandNames: readonly string[] = [...names];
