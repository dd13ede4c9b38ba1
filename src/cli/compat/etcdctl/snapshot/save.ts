/** `etcdctl snapshot save`. */
import { AgentError } from "../../../../base/errors.ts";
import { KvError } from "../../../../store/state/errors.ts";
import { savedText, saveSnapshot } from "../../../snapshot/save.ts";
import type { Call, Handler } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import { refusalOf, sayWhy } from "../refusal.ts";
import { endpointsOf, withServers } from "../servers.ts";

export const handleSave: Handler = async (call) => {
  const file = call.given.onlyWord("snapshot save expects one argument");
  const endpoints = await endpointsOf(call);
  if (endpoints.length > 1)
    throw new CtlError(
      exitCode.interrupted,
      `snapshot must be requested to one selected node, not multiple [${endpoints.join(" ")}]`,
    );
  await withServers(call, ({ kv, options }) => saveSnapshot(file, kv.snapshot(options))).catch((error) => {
    throw interrupted(error, call);
  });
  call.terminal.out(savedText(file));
};

/** Once the line is understood, whatever goes wrong has this exit code. */
function interrupted(error: unknown, { terminal }: Call): unknown {
  if (!(error instanceof AgentError)) return error;
  if (error instanceof CtlError && error.detail.exit === exitCode.badArguments) return error;
  const isRefusal = error instanceof KvError;
  if (isRefusal) sayWhy(error, terminal);
  return new CtlError(exitCode.interrupted, isRefusal ? refusalOf(error) : error.message, { cause: error });
}
