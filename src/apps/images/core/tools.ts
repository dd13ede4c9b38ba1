/** The images of the programs that the agent itself runs on hosts without their packages. */

import { type RecordKey, recordIn } from "../../../records/core/record.ts";
import type { Registry } from "../../../units/core/registry.ts";
import { type ImagePin, isDigest } from "../../spec/image.ts";

export const tools = ["haproxy", "restic"] as const;
export type Tool = (typeof tools)[number];

/** Puts an image into this host's podman, and returns its name there. Rejects with AgentError. */
export type FetchTool = (image: string, signal: AbortSignal) => Promise<string>;

/** In a request for a part, this version makes the service's name that of a tool. Those of services start at 1. */
export const toolVersion = 0;

export interface ToolImage {
  readonly format: 1;
  readonly name: string;
  readonly pin: ImagePin;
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
