/** `agent doctor`. */
import { resolve } from "node:path";
import { flagsOf, readConfigFile } from "../../agent/config/config-file.ts";
import { type RunFlags, read } from "../../agent/config/flags.ts";
import { escaping } from "../../base/printable.ts";
import { clientPort } from "../../cluster/trust/core/records.ts";
import { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { truthOf } from "../compat/etcdctl/flags.ts";
import { credentialsOf } from "../connect.ts";
import { currentContext } from "../context/contexts.ts";
import { contextOverride } from "../default-connection.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";
import { parse } from "../parse.ts";
import { run } from "../run/index.ts";
import { runOptions } from "../run/options.ts";
import type { CheckResult } from "./core/checks.ts";
import { runChecks } from "./doctor.ts";
import type { AgentApi, Invocation } from "./ports.ts";

export const handleDoctor: Handler = async (given, terminal) => {
  const user = await credentialsOf(given, terminal);
  const options = {
    dataDir: given.maybe("data-dir"),
    runFlags: given.list("run-flag"),
    environment: terminal.environment,
    hasSelectedCluster: Boolean(
      currentContext(terminal.environment) ?? contextOverride(terminal.environment),
    ),
    backend: given.maybe("backend"),
    tls: { caFile: given.maybe("cacert"), certFile: given.maybe("cert"), keyFile: given.maybe("key") },
  };
  const checks = await runChecks(options, {
    connect: (endpoints, tls) => apiOf(new ApiClient(endpoints, user, tls)),
    flagsFor,
  });
  const ok = checks.every(({ status }) => status !== "failed");
  show(given, terminal, { ok, checks }, () => screen(checks));
  return ok ? 0 : 1;
};

function apiOf(client: ApiClient): AgentApi {
  return {
    status: () => client.call("GET /argosy/v1/status"),
    machines: async () => (await client.call("GET /argosy/v1/engine/machines")).machines,
    network: () => client.call("GET /argosy/v1/network"),
    networkConfig: () =>
      client.optional("GET /argosy/v1/network/config").then((stored) => stored && JSON.stringify(stored)),
    leases: () => client.call("GET /argosy/v1/network/leases"),
    routes: () => client.optional("GET /argosy/v1/routes"),
    ingressSettings: () => client.call("GET /argosy/v1/ingress"),
    acmeThumbprint: async () => (await client.call("GET /argosy/v1/certificates")).thumbprint,
    // Host firewalls allow the client port, but not the default port of the probe.
    checkPeers: (subnets) =>
      client.call("POST /argosy/v1/network/check", { body: { subnets, port: clientPort } }),
  };
}

async function flagsFor({ words, environment, directory }: Invocation): Promise<RunFlags> {
  // Renamed, so that errors name the command that the user typed.
  const root = { name: "agent", summary: "", examples: [], commands: [{ ...run, name: "doctor" }] };
  const parsed = await parse(root, ["doctor", ...words], environment);
  if (parsed.type !== "run") throw usageError("only flags of agent run may follow --");
  const { given } = parsed;
  const names = Object.keys(runOptions);
  const file = given.maybe("config-file");
  const filed = file ? flagsOf(readConfigFile(resolve(directory, file), new Set(names))) : {};
  const flags = names.map((name) => {
    const value = given.maybe(name) ?? filed[name] ?? (name === "data-dir" ? read({}, name) : undefined);
    if (!value) return [name, value];
    if (runOptions[name]!.type === "boolean") return [name, String(truthOf(value.toLowerCase()) ?? value)];
    return [name, /-(file|dir)$|^admin-socket$/.test(name) ? resolve(directory, value) : value];
  });
  return Object.fromEntries(flags);
}

function screen(checks: readonly CheckResult[]): string {
  const rows = checks.flatMap(({ id, status, summary, findings, warnings, skipped }) => {
    const lines = [
      ...(summary ? [summary] : []),
      ...findings.flatMap(({ problem, fix }) => [problem, `Fix: ${fix}`]),
      ...warnings.flatMap(({ problem, fix }) => [`Warning: ${problem}`, `Fix: ${fix}`]),
      ...skipped.map((reason) => `Not checked: ${reason}`),
    ];
    const head = `${status === "failed" ? "FAILED" : status}`.padEnd(9) + id.padEnd(16);
    return lines.map((line, at) => escaping`${at === 0 ? head : " ".repeat(head.length)}${line}\n`);
  });
  const totals = ["passed", "failed", "skipped"].map(
    (wanted) => `${checks.filter(({ status }) => status === wanted).length} ${wanted}`,
  );
  const warnings = checks.flatMap((check) => check.warnings).length;
  if (warnings > 0) totals.push(`${warnings} warning${warnings === 1 ? "" : "s"}`);
  return `${rows.join("")}\n${totals.join(", ")}\n`;
}
