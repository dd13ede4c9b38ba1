/**
 * A member may be called by its name in `--initial-cluster` and by its address in `--initial-advertise-peer-urls`. As in etcd that is the
 * same if the name leads to the address; what the cluster calls it counts, since its id comes from there.
 */

import type { RunFlags } from "../../../agent/config/flags.ts";
import { type NameService, namesOf, placesOf } from "../../../store/server/bootstrap/dns.ts";
import { parseInitialCluster } from "../../../store/server/initial-cluster.ts";

const flag = "initial-advertise-peer-urls";

/** Throws ConfigError for an `--initial-cluster` that cannot be read. Where names lead elsewhere, the flags stay as they are. */
export async function heedNames(flags: RunFlags, names: NameService = namesOf()): Promise<RunFlags> {
  const [cluster, text] = [flags["initial-cluster"], flags[flag]];
  if (!cluster || !text) return flags;
  const called = parseInitialCluster(cluster).find((member) => member.name === flags.name)?.peerUrls ?? [];
  const advertised = text.split(",").map((url) => url.trim());
  if (called.length !== advertised.length || called.every((url) => advertised.includes(url))) return flags;
  const places = await Promise.all(advertised.map((url) => placesOf(url, names)));
  for (const url of called) {
    const own = await placesOf(url, names);
    if (!places.some((those) => those.some((place) => own.includes(place)))) return flags;
  }
  return { ...flags, [flag]: called.join(",") };
}
