/** `agent route list` and the `agent ingress` commands. */
import { readFileSync, statSync } from "node:fs";
import { externalEtcdProblem } from "../../apps/spec/model/external-etcd.ts";
import { defaultAcmeDirectory, type IngressSettings } from "../../apps/spec/model/ingress.ts";
import type { AddressView, ProxyView } from "../../apps/traffic/ingress/core/views.ts";
import { errnoOf } from "../../base/errors.ts";
import { escaping } from "../../base/printable.ts";
import type { Handler } from "../command.ts";
import { connect, hasExternalEtcd } from "../connect.ts";
import { CliError, failure, usageError } from "../errors.ts";
import { show } from "../output.ts";
import { columns } from "../table.ts";
import { settingFlags } from "./flags.ts";
import { certificateText, problemLines } from "./text.ts";

const rootsBytesMax = 64 * 1024;

export const handleList: Handler = async (given, terminal) => {
  const list = await (await connect(given, terminal)).call("GET /argosy/v1/routes");
  return show(given, terminal, list, () => {
    const table = columns(list.routes, {
      URL: ({ url, route }) => (route.exact ? `${url} (exact)` : url),
      TARGET: ({ service, route }) =>
        route.redirect ?? `${service}:${route.port}${route.replication ? " (async)" : ""}`,
      STATE: ({ state }) => state,
      CERTIFICATE: ({ certificate }) => certificateText(certificate),
      REQUESTS: ({ requests }) => requests,
      "5XX": ({ serverErrors }) => serverErrors,
      LATENCY: ({ requests, latencyMs }) => (requests > 0 ? `${Math.round(latencyMs)}ms` : ""),
    });
    return table + problemLines(list);
  });
};

export const handleStatus: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const settings = await client.call("GET /argosy/v1/ingress");
  const { proxies, routes, address } = await client.call("GET /argosy/v1/routes");
  return show(given, terminal, { settings, proxies, ...(address && { address }) }, () => {
    const none =
      routes.length === 0 ? "No proxy runs until a service has a route.\n" : "No host matches --hosts.\n";
    return `${settingsText(settings)}\n${address ? `${addressText(address)}\n` : ""}${proxies.length > 0 ? proxiesText(proxies) : none}`;
  });
};

const addressSettings: readonly string[] = ["hosts", "address", "addressCommand"];
const secretSettings: readonly string[] = ["addressSecret", "dnsSecret", "eabSecret"];

export const handleSet: Handler = async (given, terminal) => {
  const changes: Record<string, unknown> = {};
  for (const [setting, [flag, { type }]] of Object.entries(settingFlags)) {
    const text = given.maybe(flag)?.trim();
    if (text === undefined) continue;
    changes[setting] = type === "boolean" ? given.flag(flag) : text === "" ? null : readValue(setting, text);
  }
  const reset = given.flag("reset");
  if (Object.keys(changes).length === 0 && !reset)
    throw usageError("agent ingress set: no setting is given; see agent ingress set --help");
  const client = await connect(given, terminal);
  // The ingress address also serves published ports, so it works without the proxy.
  const ofProxy = Object.keys(changes).filter(
    (name) => changes[name] !== null && !addressSettings.includes(name),
  );
  if (ofProxy.length > 0 && (await hasExternalEtcd(client))) {
    if (ofProxy.some((name) => secretSettings.includes(name))) throw failure(externalEtcdProblem("secrets"));
    terminal.complain(`agent: note: ${externalEtcdProblem("routes and their certificates")}`);
  }
  const settings = await client.call("PUT /argosy/v1/ingress", { body: { changes, reset } }).catch(withFlag);
  return show(given, terminal, settings, () => settingsText(settings));
};

function readValue(setting: string, text: string): unknown {
  if (setting === "hosts") return text.split(/\s*,\s*/);
  if (setting === "trustedProxies")
    return text
      .toLowerCase()
      .split(/[\s,]+/)
      .filter(Boolean);
  if (setting !== "acmeRoots") return text;
  let pem: string;
  try {
    pem = statSync(text).size > rootsBytesMax ? "" : readFileSync(text, "utf8");
  } catch (error) {
    throw failure(`--acme-roots: cannot read ${text} (${errnoOf(error)})`);
  }
  const certificates = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (certificates) return `${certificates.join("\n")}\n`;
  throw failure(`--acme-roots: ${text} must be a PEM file with certificates, of at most 64 KiB`);
}

/** The server names a setting by its field. */
function withFlag(error: unknown): never {
  if (!(error instanceof CliError)) throw error;
  const message = error.message.replace(/service ingress: (the definition|\w+)[.\d]*/, (_, field: string) => {
    const flag = settingFlags[field as keyof IngressSettings]?.[0];
    return flag ? `--${flag}` : "the configuration";
  });
  throw new CliError(message, error.detail);
}

function settingsText(settings: IngressSettings): string {
  const shown = {
    hosts: ["all"],
    acmeDirectory: defaultAcmeDirectory,
    ...settings,
    ...(settings.acmeRoots && { acmeRoots: "set" }),
  };
  return Object.entries(settingFlags)
    .filter(([setting]) => setting in shown)
    .map(([setting, [flag]]) => escaping`${flag}: ${`${shown[setting as keyof IngressSettings]}`}\n`)
    .join("");
}

function addressText(view: AddressView): string {
  const table = columns([view], {
    ADDRESS: ({ address }) => address ?? "(command)",
    HOLDER: ({ holder }) => holder ?? "",
    STATE: ({ state }) => state,
    "HEALTHY HOSTS": ({ healthyHosts }) => healthyHosts.length,
  });
  return table + (view.problem ? escaping`problem: ${view.problem}\n` : "");
}

export function proxiesText(proxies: readonly ProxyView[]): string {
  return columns(proxies, {
    HOST: ({ host }) => host,
    STATE: ({ state, evicted }) => (evicted ? "evicted" : state),
    PROGRAM: ({ program }) => program ?? "",
    VERSION: ({ version }) => version ?? "",
    PROBLEM: ({ problem, evicted }) => problem ?? (evicted ? "its host is faulty; see agent status" : ""),
  });
}
