/** The records of pushed tags. See docs/internals/format-images.md. */

import { type RecordKey, recordIn } from "../../../../../cluster/records/core/record.ts";
import type { Registry } from "../../../../../units/core/registry.ts";
import { type ImagePin, isDigest } from "../../../../spec/model/image.ts";
import { namesUnder } from "../records.ts";

export interface PushedTag extends Pick<ImagePin, "digest" | "size" | "architectures"> {
  readonly format: 1;
  readonly pushedAt: number;
  /** Of a tag below a project's name. After this time, it lasts only as long as the project does. */
  readonly keptUntil?: number;
  /** `agent deploy --build` pushed it. */
  readonly isBuild?: true;
}

/** `name` is REPOSITORY:TAG. */
export function tagKey(name: string): RecordKey<PushedTag> {
  return `images/tags/${name}`;
}

export function pushedTag(registry: Registry, name: string): PushedTag | undefined {
  const tag = recordIn(registry.records, tagKey(name)).value;
  return tag?.format === 1 && isDigest(tag.digest) && Array.isArray(tag.architectures) ? tag : undefined;
}

export function pushedTags(registry: Registry): Map<string, PushedTag> {
  return new Map(
    namesUnder(tagKey(""), registry.records.keys()).flatMap((name) => {
      const tag = pushedTag(registry, name);
      return tag ? [[name, tag] as const] : [];
    }),
  );
}
