/** Looks up the image of a tool when a host lacks it, and records it, so that the servers keep it and hand it out. */
import { ImageError } from "../core/errors.ts";
import { type Tool, type ToolImage, toolImage, toolKey } from "../core/tools.ts";
import type { ImageRecords } from "./image-records.ts";
import type { Resolver } from "./resolver.ts";

/** The images that an operator has chosen. A worker must not use the cluster's logins for any other. */
export type ChosenImages = (tool: Tool) => readonly string[];

/** Returns the revision from which the record is current. Rejects with AgentError: `images.missing` if the registry refuses it. */
export async function pinTool(
  { tool, name }: { readonly tool: Tool; readonly name: string },
  modules: { records: ImageRecords; resolver: Pick<Resolver, "lookUp">; chosenImages: ChosenImages },
): Promise<number> {
  const { records, resolver, chosenImages } = modules;
  await records.sync();
  if (!chosenImages(tool).includes(name))
    throw new ImageError("images.denied", `it is not the cluster's image of ${tool}`);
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
  return records.registry.records.get(toolKey(tool))?.revision ?? 0;
}
