/** The images of the programs that the agent itself runs on hosts without their packages. */

import { type RecordKey, recordIn } from "../../../../cluster/records/core/record.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { type ImagePin, isDigest } from "../../../spec/model/image.ts";

export const tools = ["haproxy", "restic"] as const;
export type Tool = (typeof tools)[number];

/**
 * Puts an image into this host's podman, and returns its name there. A refreshed image replaces the host's copy only once `tryOut` has
 * resolved for it. Rejects with AgentError.
 */
export type FetchTool = (image: string, signal: AbortSignal, tryOut?: TryOut) => Promise<string>;
export type TryOut = (localName: string) => Promise<void>;

/** In a request for a part, this version makes the service's name that of a tool. Those of services start at 1. */
export const toolVersion = 0;

export interface ToolImage {
  readonly format: 1;
  readonly name: string;
  readonly pin: ImagePin;
  /** Set by `agent image refresh`. Hosts then replace their copies, and only the next refresh moves the pin. */
  readonly refreshedAt?: number;
}

export interface RefreshedTool {
  readonly tool: Tool;
  readonly image: string;
  readonly digest: string;
  readonly refreshedAt: number;
}

export function toolKey(tool: string): RecordKey<ToolImage> {
  return `images/tools/${tool}`;
}

/** The image that a host last asked for. */
export function toolImage(registry: Registry, tool: string): ToolImage | undefined {
  const image = recordIn(registry.records, toolKey(tool)).value;
  const isValid =
    image?.format === 1 &&
    typeof image.name === "string" &&
    isDigest(image.pin?.digest) &&
    Array.isArray(image.pin.architectures);
  return isValid ? image : undefined;
}

/** The tool's record, if the operator has refreshed it under this name. */
export function refreshedImage(registry: Registry, tool: Tool, name: string): ToolImage | undefined {
  const image = toolImage(registry, tool);
  return image?.name === name && Number.isSafeInteger(image.refreshedAt) ? image : undefined;
}
