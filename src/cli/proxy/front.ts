/** `etcd gateway` and `etcd grpc-proxy`: the commands below the program `etcd`, which take no variables. */
import { AgentError } from "../../base/errors.ts";
import type { Group } from "../command.ts";
import { parse } from "../parse.ts";
import type { Front } from "../terminal.ts";
import { gateway, grpcProxy } from "./index.ts";

const root: Group = {
  name: "etcd",
  summary: "Run a proxy in front of a cluster.",
  examples: [],
  commands: [gateway, grpcProxy],
};

/** `words` begin with the command's name. Every failure is 1, as there. */
export const proxyFront: Front = async (words, terminal) => {
  try {
    const parsed = await parse(root, words.length === 1 ? [...words, "--help"] : words, null);
    if (parsed.type === "help") {
      terminal.out(parsed.text);
      return 0;
    }
    return await (await parsed.action.load())(parsed.given, terminal);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    terminal.complain(`Error: ${error.message}`);
    return 1;
  }
};
