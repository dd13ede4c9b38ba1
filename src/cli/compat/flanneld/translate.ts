/** Flags of `flanneld` -> flags of `agent run`, with flannel's defaults where ours are others. */
import { dirname, resolve } from "node:path";
import type { RunFlags } from "../../../agent/config/flags.ts";
import type { Remark } from "../../../agent/run-agent.ts";
import type { AloneOptions } from "../../../agent/standalone-network.ts";
import { failure } from "../../errors.ts";
import { flanneldFlags } from "./flag-table.ts";

export interface Translation {
  readonly flags: RunFlags;
  readonly alone: AloneOptions;
  readonly remarks: Remark[];
}

/** Those that have another name among the flags of `agent run`. */
export const renamed: Readonly<Record<string, string>> = {
  "etcd-prefix": "network-prefix",
  "etcd-cafile": "servers-ca-file",
  "etcd-certfile": "servers-cert-file",
  "etcd-keyfile": "servers-key-file",
};

const repeatable = new Set(["iface", "iface-regex"]);

/** Those that are no flags of `agent run`, or are dealt with below. */
const special = new Set([
  "etcd-username",
  "etcd-password",
  "healthz-ip",
  "healthz-port",
  "v",
  "networks",
  "kube-subnet-mgr",
]);

/** Throws CliError `cli.failed` for what is not possible here. */
export function translate(values: ReadonlyMap<string, readonly string[]>): Translation {
  const given = (name: string): string => values.get(name)?.at(-1) || flanneldFlags.get(name)!.initial;
  if (given("kube-subnet-mgr") === "true") {
    throw failure(
      "-kube-subnet-mgr: the Kubernetes subnet manager is not supported; use -etcd-endpoints, or run flannel's own flanneld",
    );
  }
  const flags: Record<string, string> = {
    "etcd-endpoints": given("etcd-endpoints"),
    "ip-masq": given("ip-masq"),
    // Docker or the CNI plugin does it where flanneld runs.
    "ip-forward": "false",
    "data-dir": dirname(resolve(given("subnet-file"))),
    "log-format": "text",
    "log-level": Number(given("v")) > 0 ? "debug" : "info",
  };
  const names = given("networks").split(",").filter(Boolean);
  if (names.length > 0) flags.network = names.map((name) => `${name}=${given("etcd-prefix")}/${name}`).join();
  const idle: Record<string, string> = {};
  for (const [name, texts] of values) {
    const flag = flanneldFlags.get(name)!;
    const text = repeatable.has(name) ? texts.join(" ") : texts.at(-1)!;
    if (special.has(name) || text === "") continue;
    if (flag.idle === undefined) flags[renamed[name] ?? name] = text;
    else if (text !== flag.initial) idle[name] = flag.idle;
  }
  if (flags["subnet-file"]) flags["subnet-file"] = resolve(flags["subnet-file"]);
  if (given("etcd-password") !== "" && given("etcd-username") === "")
    idle["etcd-password"] = "-etcd-username is not set";
  const message = "ignoring flags that have no effect";
  const remarks = Object.keys(idle).length > 0 ? [{ message, fields: { flags: idle } }] : [];
  return { flags, alone: { health: healthOf(given), login: loginOf(given) }, remarks };
}

function healthOf(given: (name: string) => string): AloneOptions["health"] {
  const port = Number(given("healthz-port"));
  if (port > 65535) throw failure(`-healthz-port: ${given("healthz-port")} is not a port`);
  return port <= 0 ? null : { host: given("healthz-ip"), port, flag: "healthz-port" };
}

function loginOf(given: (name: string) => string): AloneOptions["login"] {
  const [name, password] = [given("etcd-username"), given("etcd-password")];
  return name === "" ? null : { name, password };
}
