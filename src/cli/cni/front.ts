/**
 * The front of the CNI plugin: called by the name argosy or flannel with CNI_COMMAND in the environment. It hands the call to the agent and
 * prints the answer. Usually forwarder.ts does that in a hundredth of the time, and this is what it becomes when there is no agent.
 *
 * Without an agent containers can go, but none can come: only the agent knows that the host's subnet is still its own.
 */
import { readFileSync } from "node:fs";
import { cniError } from "../../network/core/cni/errors.ts";
import { type CniReply, failure, versions } from "../../network/core/cni/reply.ts";
import { askAgent, type CniRequest, parseEnvironment } from "../../network/host/netns/call-socket.ts";
import { environmentVariable } from "../../network/host/netns/forwarder.ts";
import { CniPlugin } from "../../network/shell/cni/plugin.ts";
import type { Front, Terminal } from "../terminal.ts";
import { defaultSocket, localModules } from "./local.ts";

/** Whether a container runtime calls. */
export function isPluginCall(environment: Terminal["environment"]): boolean {
  return environment.CNI_COMMAND !== undefined || environment[environmentVariable] !== undefined;
}

export const cniFront: Front = async (words, terminal) => {
  const request = { environment: environmentOf(terminal), input: await terminal.input(), pid: process.pid };
  const reply = await answer(request, words[0] ?? defaultSocket);
  terminal.out(reply.output);
  return reply.exitCode;
};

/** That of the small process that has become this one, where there was one. */
function environmentOf({ environment }: Terminal): CniRequest["environment"] {
  const file = environment[environmentVariable];
  return file === undefined ? environment : parseEnvironment(readFileSync(file));
}

async function answer(request: CniRequest, socket: string): Promise<CniReply> {
  const { environment, input } = request;
  if (environment.CNI_COMMAND === "VERSION") return versions(input);
  try {
    const reply = await askAgent(socket, request);
    if (reply) return reply;
    if (environment.CNI_COMMAND === "STATUS") throw cniError("notAvailable", absence, socket);
    if (environment.CNI_COMMAND === "ADD" || environment.CNI_COMMAND === "CHECK")
      throw cniError("tryLater", absence, socket);
    return await new CniPlugin({ subnetFile: "/run/flannel/subnet.env" }, await localModules(socket)).answer(
      request,
    );
  } catch (error) {
    return failure(error, input);
  }
}

const absence = "the agent is not running on this host";
