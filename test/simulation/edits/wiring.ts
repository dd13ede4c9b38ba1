/** The parts of the harness that depend on the release under test. */
import { goalOf, recordKeys } from "../../../src/apps/services/core/records.ts";
import { settingFeatures } from "../../../src/apps/spec/settings.ts";

/** Each report is validated, so hosts leave out the many container settings that the files never use. */
export const features = [
  "podman",
  "overlay",
  "systemd",
  "volumes",
  "btrfs",
  "ports",
  "reboot",
  ...settingFeatures.filter(
    (name) =>
      !/:(container\.(?!dockerResolver)|routes\.(?!host|path|port|allow|holdMs)|health|publish|secrets|files)/.test(
        name,
      ),
  ),
];

export function clusterView(machine, registry) {
  const isSoleWriter = (service) => {
    const state = JSON.parse(registry.records.get(recordKeys.state(service))?.value ?? "null");
    return Boolean(state?.target) && (goalOf(state) ?? state.target).replicas <= 1;
  };
  return { machine, registry, isSoleWriter };
}

/** A release without slots numbers the replicas of a version by age. */
export function slotOf(unit, registry): number {
  const { slot, service, version } = unit.requirements.replica;
  const isSibling = ({ requirements: { replica } }) =>
    replica.service === service && replica.version === version && !replica.pullOnly;
  return (
    slot ?? [...registry.units.values()].filter(isSibling).findIndex(({ name }) => name === unit.name) + 1
  );
}
