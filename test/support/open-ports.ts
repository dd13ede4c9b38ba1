/** Leaves a service's endpoints as a release that bypassed the hosts' firewalls wrote them. */
import { recordKeys, storeKey } from "../../src/apps/rollout/controller/core/records.ts";
import { put } from "../../src/units/core/registry-writes.ts";
import type { servicesWorld } from "./services-world.ts";

export async function openPorts(
  world: Awaited<ReturnType<typeof servicesWorld>>,
  service: string,
): Promise<void> {
  const record = JSON.stringify(world.endpoints(service), (key, value) =>
    key === "obeysFirewall" ? undefined : value,
  );
  await world.kv.txn({ success: [put(storeKey(recordKeys.endpoints(service)), record)] });
  await world.replaceLeader();
}
