/** `agent image refresh`. */
import { setTimeout as sleep } from "node:timers/promises";
import { type RefreshedTool, tools } from "../../apps/replicas/images/core/tools.ts";
import { type ProxyView, refreshProgress, runsPackage } from "../../apps/traffic/ingress/core/views.ts";
import { escaping } from "../../base/printable.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure } from "../errors.ts";
import { show } from "../output.ts";
import { proxiesText } from "./handlers.ts";

const pollMs = 1000;
/** Longer than the leader waits for a registry. */
const lookupMs = 30_000;
/** Enough for an earlier change of the image to end, and for a pull. */
const waitMs = 900_000;

export const handleRefresh: Handler = async (given, terminal) => {
  const only = given.maybe("tool");
  const client = await connect(given, terminal);
  const listProxies = async (): Promise<readonly ProxyView[]> =>
    (await client.call("GET /argosy/v1/routes")).proxies;
  let proxies = only === "restic" ? [] : await listProxies();
  const wanted = tools.filter((tool) =>
    only ? tool === only : tool === "restic" || !proxies.every(runsPackage),
  );
  const images: RefreshedTool[] = [];
  for (const tool of wanted)
    images.push(
      ...(await client.call("POST /argosy/v1/tool-images/refresh", { body: { tool }, timeoutMs: lookupMs }))
        .images,
    );

  const refreshedAt = images.find(({ tool }) => tool === "haproxy")?.refreshedAt ?? 0;
  const deadline = Date.now() + waitMs;
  const hostsThatAre = (progress: ReturnType<typeof refreshProgress>): string[] =>
    proxies.filter((proxy) => refreshProgress(proxy, refreshedAt) === progress).map(({ host }) => host);
  while (hostsThatAre("pending").length > 0 && Date.now() < deadline) {
    terminal.progress?.(escaping`Waiting for the proxy on ${hostsThatAre("pending").join(", ")}`);
    await sleep(pollMs);
    proxies = await listProxies();
  }
  const code = await show(given, terminal, { images, proxies }, () => {
    const lines = images.map(({ tool, image, digest }) => escaping`${tool}: ${image} is ${digest}\n`);
    const summary = lines.join("") || "No host uses an image of HAProxy or restic.\n";
    return proxies.length > 0 ? `${summary}\n${proxiesText(proxies)}` : summary;
  });
  const outdated = hostsThatAre("unsupported");
  if (outdated.length > 0)
    throw failure(`the agent on ${outdated.join(", ")} cannot refresh images; run agent upgrade`);
  const behind = [...hostsThatAre("failed"), ...hostsThatAre("pending")];
  if (behind.length > 0)
    throw failure(
      `the proxy on ${behind.join(", ")} has not changed to the new image; see agent ingress status`,
    );
  return code;
};
