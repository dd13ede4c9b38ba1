/** Prints the URLs of the deployed services. A certificate that is late does not fail the deploy, because DNS may follow later. */
import { setTimeout } from "node:timers/promises";
import { isBlock } from "../../apps/spec/model/proxy-labels.ts";
import type { RouteList } from "../../apps/traffic/ingress/core/views.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";
import { certificateText, problemLines } from "../ingress/text.ts";
import type { Terminal } from "../terminal.ts";

const waitMs = 30_000;
/** The first check of a name can fail only because a proxy had not started yet. */
const retryWaitMs = 4000;
const pollMs = 250;
const urlsMax = 20;

export async function showRoutes(
  services: readonly string[],
  client: ApiClient,
  terminal: Terminal,
): Promise<void> {
  const list = await unlessFailed(settledRoutes(services, client, terminal));
  if (!list) return;
  const routes = list.routes.filter(({ route }) => !isBlock(route));
  for (const { service, url, certificate } of routes.slice(0, urlsMax))
    terminal.out(
      escaping`${service}: ${url}${certificate ? `, certificate ${certificateText(certificate)}` : ""}\n`,
    );
  if (routes.length > urlsMax) terminal.out(`${routes.length - urlsMax} more routes; see agent route list\n`);
  terminal.out(problemLines(list));
  if (routes.some(({ state }) => state === "pending" || state === "failed"))
    terminal.out("The cluster keeps trying; see agent route list\n");
}

async function settledRoutes(
  services: readonly string[],
  client: ApiClient,
  terminal: Terminal,
): Promise<RouteList> {
  const start = performance.now();
  for (let startedAt = start; ; await setTimeout(pollMs)) {
    const list = await client.call("GET /argosy/v1/routes", { query: { services: services.join() } });
    const isStarting = list.proxies.some(({ state }) => state === "starting");
    const now = performance.now();
    if (isStarting) startedAt = now;
    const waits = list.routes.some(
      ({ state, certificate }) =>
        state === "pending" || (certificate?.state === "failed" && now - startedAt < retryWaitMs),
    );
    if (!(waits || isStarting) || now - start > waitMs) return list;
    terminal.progress?.(isStarting ? "starting the proxy" : "waiting for routes and certificates");
  }
}
