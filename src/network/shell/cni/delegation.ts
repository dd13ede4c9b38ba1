/** Runs the standard plugins for configurations of type flannel (flannel.md 6.2). */
import type { Commands } from "../../../host/command/commands.ts";
import type { CniCall, Environment } from "../../core/cni/call.ts";
import { parseConfig } from "../../core/cni/call.ts";
import { delegateConfig, delegateType } from "../../core/cni/delegate.ts";
import { cniError } from "../../core/cni/errors.ts";
import { pathOf } from "../../core/cni/fields.ts";
import { type CniReply, silence } from "../../core/cni/reply.ts";
import type { SubnetFacts } from "../../core/cni/subnet-facts.ts";
import { fieldOf } from "../../core/json.ts";
import { DelegateFiles } from "../../host/netns/delegate-files.ts";

/** A delegate may wait for others' locks, or for a DHCP server. */
const timeoutMs = 60_000;

export class Delegation {
  readonly #commands: Pick<Commands, "find" | "run">;

  constructor(modules: { commands: Pick<Commands, "find" | "run"> }) {
    this.#commands = modules.commands;
  }

  async add(call: CniCall, facts: SubnetFacts, environment: Environment): Promise<CniReply> {
    const config = delegateConfig(call, facts);
    const input = JSON.stringify(config);
    const files = filesOf(call);
    await files.write(call.attachment.containerId, input);
    return await this.#run(call, config.type, input, environment);
  }

  /** The file goes when the delegate has succeeded, so that a DEL that failed can be repeated. */
  async remove(call: CniCall, environment: Environment): Promise<CniReply> {
    const files = filesOf(call);
    const { containerId } = call.attachment;
    const input = await files.read(containerId);
    if (input === null) return silence;
    const reply = await this.#run(call, delegateType(parseConfig(input)), input, environment);
    if (reply.exitCode === 0) await files.remove(containerId);
    return reply;
  }

  async #run(call: CniCall, type: string, input: string, environment: Environment): Promise<CniReply> {
    const path = call.pluginDirectories
      .map((directory) => `${directory}/${type}`)
      .find((file) => this.#commands.find(file));
    if (path === undefined)
      throw cniError(
        "configuration",
        `plugin ${type} not found in CNI_PATH`,
        `searched ${call.pluginDirectories.join(", ") || "no directories"}; on Debian, install the containernetworking-plugins package`,
      );
    const variables = Object.entries(environment).filter(
      (entry): entry is [string, string] => entry[1] !== undefined,
    );
    const result = await this.#commands.run(path, [], {
      input,
      environment: Object.fromEntries(variables),
      timeoutMs,
    });
    if (result.status !== 0 && result.output === "")
      throw cniError("generic", `plugin ${type} failed without returning a result`, result.errors.trim());
    return { exitCode: result.status ?? 1, output: result.output };
  }
}

function filesOf({ config }: CniCall): DelegateFiles {
  return new DelegateFiles(pathOf(fieldOf(config, "dataDir"), "dataDir", "/var/lib/cni/flannel"));
}
