/** Looks up the image of a tool when a host lacks it, and records it, so that the servers keep it and hand it out. */
import { ImageError } from "../core/errors.ts";
import {
  type RefreshedTool,
  refreshedImage,
  type Tool,
  type ToolImage,
  toolImage,
  toolKey,
} from "../core/tools.ts";
import type { ImageRecords } from "./image-records.ts";
import type { Resolver } from "./resolver.ts";

/** The images that an operator has chosen. A worker must not use the cluster's logins for any other. */
export type ChosenImages = (tool: Tool) => readonly string[];

interface Modules {
  readonly records: ImageRecords;
  readonly resolver: Pick<Resolver, "lookUp">;
  readonly chosenImages: ChosenImages;
}

/** Returns the revision from which the record is current. Rejects with AgentError: `images.missing` if the registry refuses it. */
export async function pinTool(
  { tool, name }: { readonly tool: Tool; readonly name: string },
  modules: Modules,
): Promise<number> {
  const { records, resolver, chosenImages } = modules;
  await records.sync();
  if (!chosenImages(tool).includes(name))
    throw new ImageError("images.denied", `it is not the cluster's image of ${tool}`);
  const revision = (): number => records.registry.records.get(toolKey(tool))?.revision ?? 0;
  if (refreshedImage(records.registry, tool, name)) return revision();
  const found = await resolver.lookUp(name);
  if (found.type === "failed") throw new ImageError("images.missing", found.problem);
  if (found.type === "hosts")
    throw new ImageError(
      "images.unreachable",
      found.problem ?? "the cluster does not have it; run agent image push IMAGE",
    );
  const known = toolImage(records.registry, tool);
  // If its tag is removed, a pushed image must not give way to a stranger's of the same name.
  const staysPushed = known?.pin.source === "pushed" && found.pin.source !== "pushed";
  if (known?.name !== name || (known.pin.digest !== found.pin.digest && !staysPushed))
    await records.update(toolKey(tool), (): ToolImage => ({ format: 1, name, pin: found.pin }));
  return revision();
}

/** Looks the tool's image up again, and has the hosts change to it. Empty if the tool is not set up. Rejects with AgentError. */
export async function refreshTool(
  tool: Tool,
  wallMs: number,
  { records, resolver, chosenImages }: Modules,
): Promise<RefreshedTool[]> {
  await records.sync();
  const name = chosenImages(tool).at(-1);
  if (name === undefined) return [];
  const found = await resolver.lookUp(name);
  const known = toolImage(records.registry, tool);
  const refuse = (problem?: string | null): ImageError =>
    new ImageError(
      "images.missing",
      `cannot refresh ${tool}: ${problem ?? `the cluster does not have ${name}; run agent image push ${name}`}`,
    );
  if (found.type !== "found") throw refuse(found.problem);
  const { pin } = found;
  if (known?.name === name && known.pin.source === "pushed" && pin.source !== "pushed") throw refuse();
  // The servers' clocks may differ, and the command waits for hosts to reach this value.
  const refreshedAt = Math.max(
    Math.round(wallMs),
    (refreshedImage(records.registry, tool, name)?.refreshedAt ?? 0) + 1,
  );
  await records.update(toolKey(tool), (): ToolImage => ({ format: 1, name, pin, refreshedAt }));
  return [{ tool, image: name, digest: pin.digest, refreshedAt }];
}
