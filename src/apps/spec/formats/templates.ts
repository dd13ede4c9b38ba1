/** Swarm's templates. The reader expands the service's name, and each replica's host expands the rest. */
import { slotTemplate } from "../model/container.ts";
import type { ContainerSpec, VolumeSpec } from "../model/spec.ts";
import type { Draft } from "./draft.ts";

export function namesSlot(text: string): boolean {
  return /\{\{\s*\.Task\.Slot\s*\}\}/.test(text);
}

/** Also removes the spaces from the other templates. */
export function withServiceName(text: string, { name }: Draft): string {
  return text.replace(/\{\{\s*(\S*?)\s*\}\}/g, (_, field) =>
    field === ".Service.Name" ? name : `{{${field}}}`,
  );
}

/** A text without the slot stays as it is, because it may be a template of the program itself. */
export function completeTemplates(draft: Draft): void {
  if (draft.format === "unit") return;
  complete<ContainerSpec["environment"][number]>(draft, "container.environment", "value");
  complete<{ device: string }>(draft, "container.remoteVolumes", "device");
  complete<VolumeSpec>(draft, "volumes", "source");
  complete<VolumeSpec>(draft, "volumes", "target");
  const volumes = draft.list<VolumeSpec>("volumes");
  for (const [index, mount] of volumes.entries()) {
    const { source, readOnly } = mount;
    if (!namesSlot(source)) continue;
    const spec = draft.at(draft.originOf(`volumes.${index}`)!);
    if (!readOnly && !draft.get("rollout.order") && draft.get("mode") !== "job")
      spec.set("rollout.order", "stop-first");
    if (draft.list<string>("sharedPaths").some((path) => source.startsWith(path.replace(/\/*$/, "/"))))
      continue;
    if (!readOnly) volumes[index] = { ...mount, sharing: "per-replica" };
  }
}

function complete<Item>(draft: Draft, field: string, key: keyof Item): void {
  const items = draft.list<Item>(field);
  for (const [index, item] of items.entries()) {
    if (!namesSlot(`${item[key]}`)) continue;
    const spec = draft.at(draft.originOf(`${field}.${index}`)!);
    const text = withServiceName(`${item[key]}`, draft);
    if (text.replaceAll(slotTemplate, "").includes("{{"))
      spec.warn("only the templates .Task.Slot and .Service.Name are expanded here");
    items[index] = { ...item, [key]: text };
    spec.set("container.expandsSlot", true);
  }
}
