import { prefixEnd, utf8 } from "../../base/bytes.ts";
import type { KvClient } from "../../store/state/kv.ts";
import { isEncrypted } from "../core/config.ts";
import { formatIpv4, formatPrefix } from "../core/ipv4.ts";
import { parseLeaseRecord } from "../core/lease-set.ts";
import { markOf } from "../core/own-lease.ts";
import { NetworkKeys } from "../shell/keys.ts";
import { invalid } from "./network-request.ts";

/** A key that a host has published in its lease. */
export interface HostKey {
  readonly network: string;
  readonly subnet: string;
  readonly publicIp: string;
  readonly publicKey: string;
}

/** The keys of all hosts of the encrypted `networks`. With `rotates`, also asks every host to replace its key. */
export async function hostKeys(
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
  throw invalid(
    "the overlay is not encrypted, so it has no keys; select the wireguard backend with agent net config set JSON",
  );
}
