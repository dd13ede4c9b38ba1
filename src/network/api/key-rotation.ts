/** `POST /argosy/v1/network/rotate-keys` asks every host of this agent's encrypted networks to replace its WireGuard key. */
import type { FastifyInstance } from "fastify";
import { AgentApiError, replyWithError } from "../../api/argosy-errors.ts";
import { paginated } from "../../api/openapi/pages.ts";
import { prefixEnd, utf8 } from "../../base/bytes.ts";
import type { KvClient } from "../../store/kv.ts";
import { isEncrypted } from "../core/config.ts";
import { formatIpv4, formatPrefix } from "../core/ipv4.ts";
import { parseLeaseRecord } from "../core/lease-set.ts";
import { markOf } from "../core/own-lease.ts";
import { NetworkKeys } from "../shell/keys.ts";
import type { NetworkConfigOptions } from "./network-config.ts";
import { patience } from "./patience.ts";

/** A key that a host has published in its lease. */
export interface HostKey {
  readonly network: string;
  readonly subnet: string;
  readonly publicIp: string;
  readonly publicKey: string;
}

/** POST responds with the keys at the moment of the request, and GET with the current ones. */
export function keyRotationRoutes(api: FastifyInstance, options: NetworkConfigOptions, kv: KvClient): void {
  const networks = options.networks?.size ? options.networks : new Map([["default", options.networkPrefix]]);
  api.route({
    method: ["GET", "POST"],
    url: "/network/rotate-keys",
    ...paginated("keys", ({ network, subnet }: HostKey) => `${network} ${subnet}`),
    async handler(request, reply) {
      try {
        return { keys: await hostKeys(kv, networks, request.method === "POST", patience(request)) };
      } catch (error) {
        return replyWithError(reply, error);
      }
    },
  });
}

async function hostKeys(
  kv: KvClient,
  networks: ReadonlyMap<string, string>,
  rotates: boolean,
  signal: AbortSignal,
): Promise<HostKey[]> {
  const found: HostKey[][] = [];
  for (const [network, prefix] of networks) {
    const keys = new NetworkKeys(prefix);
    const [config] = (await kv.range({ key: utf8.encode(keys.config) }, { signal })).kvs;
    if (!config || !isEncrypted(utf8.decode(config.value))) continue;
    const success = [
      { request_range: { key: keys.leases, range_end: prefixEnd(keys.leases) } },
      ...(rotates ? [{ request_put: { key: utf8.encode(keys.rotation) } }] : []),
    ];
    const { responses } = await kv.txn({ success }, { signal });
    const leases = (responses[0]?.response_range?.kvs ?? []).map((each) =>
      parseLeaseRecord(keys.record(each)!),
    );
    found.push(
      leases.flatMap((lease) => {
        const publicKey = lease?.attributes.backendType === "wireguard" ? markOf(lease.attributes) : null;
        if (!lease || publicKey === null) return [];
        return {
          network,
          subnet: formatPrefix(lease.subnet),
          publicIp: formatIpv4(lease.attributes.publicIp),
          publicKey,
        };
      }),
    );
  }
  if (found.length > 0) return found.flat();
  throw new AgentApiError(
    "the overlay is not encrypted, so it has no keys; select the wireguard backend with agent net config set",
    { code: "agent-api.invalid-request" },
  );
}
