/** `--discovery-fallback proxy`: who comes when all places of the new cluster are taken serves its clients as a worker. */
import type { Logger } from "../base/ports.ts";
import { BootstrapError } from "../store/server/bootstrap/errors.ts";
import { memberAsker } from "../store/server/membership/ask-member.ts";
import type { Bootstrap } from "../store/server/options.ts";
import type { AgentConfig } from "./config/config.ts";

/** The configuration to go on with after this failure; null if it is none of that kind, or no member tells its client URLs. */
export async function asWorker(
  config: AgentConfig,
  failure: unknown,
  modules: { readonly logger: Logger },
): Promise<AgentConfig | null> {
  if (!(failure instanceof BootstrapError) || failure.detail.code !== "bootstrap.full") return null;
  if (config.store.type !== "member" || !isWanted(config.store.server.bootstrap)) return null;
  const ask = memberAsker(config.store.server.peerTls, modules);
  const peerUrls = failure.detail.members.flatMap((member) => member.peerUrls);
  const views = await Promise.all(peerUrls.map((url) => ask(url).catch(() => null)));
  const known = views.flatMap((view) => view?.members ?? []).flatMap((member) => member.clientURLs);
  const endpoints = [...new Set(known)];
  return endpoints.length === 0 ? null : { ...config, role: "worker", store: { type: "servers", endpoints } };
}

function isWanted(bootstrap: Bootstrap | undefined): boolean {
  return bootstrap?.type === "service" && bootstrap.whenFull === "proxy";
}
