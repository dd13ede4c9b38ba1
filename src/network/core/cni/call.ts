/**
 * A call to the plugin as the runtime makes it: variables of the environment and a configuration on standard input (flannel.md 6.1).
 * Everything that does not depend on the kind of plugin is judged here.
 */

import { isObject } from "../../../base/json.ts";
import { fieldOf, parseJson } from "../json.ts";
import { cniError } from "./errors.ts";
import { type Fields, isInterfaceName } from "./fields.ts";
import { type CniVersion, isSince, versionOf } from "./version.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export type CniCommand = "ADD" | "DEL" | "CHECK" | "STATUS" | "GC";

/** Where a container is attached. */
export interface Attachment {
  readonly containerId: string;
  /** Name of the interface in the container. */
  readonly ifname: string;
}

export interface CniCall {
  readonly command: CniCommand;
  readonly version: CniVersion;
  /** Name of the network. */
  readonly name: string;
  /** Name of the plugin that the runtime looked for. */
  readonly type: string;
  /** Empty for STATUS and GC. */
  readonly attachment: Attachment;
  /** Path of the network namespace; null where DEL does not know it any more. */
  readonly netns: string | null;
  /** CNI_ARGS. */
  readonly args: ReadonlyMap<string, string>;
  /** The directories of CNI_PATH. */
  readonly pluginDirectories: readonly string[];
  readonly config: Fields;
}

/** What each command cannot do without, and the first version that has it. */
const commands: Readonly<Record<CniCommand, { needs: readonly string[]; since: CniVersion }>> = {
  ADD: { needs: ["CNI_CONTAINERID", "CNI_NETNS", "CNI_IFNAME"], since: "0.1.0" },
  DEL: { needs: ["CNI_CONTAINERID", "CNI_IFNAME"], since: "0.1.0" },
  CHECK: { needs: ["CNI_CONTAINERID", "CNI_NETNS", "CNI_IFNAME"], since: "0.4.0" },
  STATUS: { needs: [], since: "1.1.0" },
  GC: { needs: [], since: "1.1.0" },
};

/** Reads a call of any command but VERSION. Throws CniError. */
export function parseCall(environment: Environment, input: string): CniCall {
  const command = commandOf(environment.CNI_COMMAND);
  const missing = commands[command].needs.filter((name) => !environment[name]);
  if (missing.length > 0)
    throw cniError("environment", `${command} requires ${missing.join(", ")} in the environment`);
  const config = parseConfig(input);
  const version = versionOf(fieldOf(config, "cniVersion"));
  if (!isSince(version, commands[command].since))
    throw cniError(
      "incompatibleVersion",
      `${command} requires cniVersion ${commands[command].since} or later; the configuration specifies ${version}`,
    );
  const type = fieldOf(config, "type");
  return {
    command,
    version,
    name: networkName(fieldOf(config, "name")),
    type: typeof type === "string" ? type : "",
    attachment: {
      containerId: containerIdOf(environment.CNI_CONTAINERID ?? ""),
      ifname: interfaceNameOf(environment.CNI_IFNAME ?? ""),
    },
    netns: environment.CNI_NETNS || null,
    args: parseArgs(environment.CNI_ARGS ?? ""),
    pluginDirectories: (environment.CNI_PATH ?? "").split(":").filter((directory) => directory !== ""),
    config,
  };
}

function commandOf(value: string | undefined): CniCommand {
  if (value !== undefined && Object.hasOwn(commands, value)) return value as CniCommand;
  const problem = value ? `unknown CNI_COMMAND ${value}` : "CNI_COMMAND is missing";
  throw cniError("environment", problem, "expected ADD, DEL, CHECK, STATUS, GC or VERSION");
}

/** The configuration on standard input. Throws CniError. */
export function parseConfig(input: string): Fields {
  const parsed = parseJson(input);
  if (!parsed.ok) {
    const problem =
      input.trim() === "" ? "no configuration on standard input" : "the configuration is not valid JSON";
    throw cniError("decoding", problem, parsed.problem);
  }
  if (isObject(parsed.value)) return parsed.value;
  throw cniError("decoding", "the configuration is not a JSON object");
}

/** A name that is safe as that of a file, too. */
const plainName = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/;

function networkName(value: unknown): string {
  if (typeof value === "string" && plainName.test(value)) return value;
  const problem =
    value === undefined || value === "" ? "is missing" : `${JSON.stringify(value)} is not valid`;
  throw cniError(
    "configuration",
    `network name ${problem}`,
    "the name must start with a letter or digit and contain only letters, digits and _ . -",
  );
}

function containerIdOf(value: string): string {
  if (value === "" || plainName.test(value)) return value;
  throw cniError("environment", `CNI_CONTAINERID ${JSON.stringify(value)} is not valid`);
}

function interfaceNameOf(value: string): string {
  if (value === "" || isInterfaceName(value)) return value;
  throw cniError("environment", `CNI_IFNAME ${JSON.stringify(value)} is not valid`);
}

/** `K=V;K=V` */
function parseArgs(text: string): ReadonlyMap<string, string> {
  const pairs = text.split(";").filter((pair) => pair !== "");
  return new Map(
    pairs.map((pair): [string, string] => {
      const at = pair.indexOf("=");
      if (at < 1)
        throw cniError("environment", `invalid CNI_ARGS entry ${JSON.stringify(pair)}: expected KEY=VALUE`);
      return [pair.slice(0, at), pair.slice(at + 1)];
    }),
  );
}
