/** What the simulated hosts offer, and what they read from the registry. */
import { goalOf, recordKeys } from "../../../src/apps/rollout/controller/core/records.ts";

export const features = ["podman", "overlay", "systemd", "volumes", "btrfs", "ports", "reboot"];

export function clusterView(machine, registry) {
  const isSoleWriter = (service) => {
    const state = JSON.parse(registry.records.get(recordKeys.state(service))?.value ?? "null");
    return Boolean(state?.target) && (goalOf(state) ?? state.target).replicas <= 1;
  };
  return { machine, registry, isSoleWriter };
}

export function slotOf({ name, requirements: { replica } }, registry): number {
  const state = JSON.parse(registry.records.get(recordKeys.state(replica.service))?.value ?? "null");
  return state?.slots?.[name] ?? replica.slot ?? 1;
}
