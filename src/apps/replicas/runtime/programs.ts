/** Reads the versions of the programs that the agent uses, for `agent init`, `agent join` and `agent doctor`. */
import { existsSync } from "node:fs";
import { AgentError } from "../../../base/errors.ts";
import { Commands } from "../../../host/command/commands.ts";
import { versionIn } from "../driver/core/requirements.ts";
import type { HostProgram } from "./core/programs.ts";

/** systemd is listed only if the host runs it. */
export function hostPrograms(): Promise<HostProgram[]> {
  const commands = new Commands();
  const inspect = async (name: HostProgram["name"], command: string = name): Promise<HostProgram> => {
    if (commands.find(command) === null) return { name, state: "missing" };
    try {
      const { status, output, errors } = await commands.run(command, ["--version"]);
      const version = status === 0 ? versionIn(output) : null;
      if (version !== null) return { name, state: "installed", version };
      return { name, state: "broken", error: errors.split("\n")[0] || `${command} --version printed none` };
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return { name, state: "broken", error: error.message };
    }
  };
  const hasSystemd = existsSync("/run/systemd/system") && commands.find("systemctl") !== null;
  return Promise.all([
    ...(hasSystemd ? [inspect("systemd", "systemctl")] : []),
    inspect("podman"),
    inspect("nft"),
  ]);
}
