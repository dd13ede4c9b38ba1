/**
 * What podman may see of a manifest that a deployer has chosen. podman downloads a layer from its `urls`. It also keeps one image for each
 * configuration, so the annotations of one manifest would reach other projects' containers.
 */
import { utf8 } from "../../../../base/bytes.ts";
import { isRuntimeAnnotation } from "../../driver/core/image-metadata.ts";

/** The same image with only the required fields. `parseDocument` must have accepted the bytes as a manifest. */
export function minimalManifest(bytes: Uint8Array): string {
  const fields = ["schemaVersion", "mediaType", "config", "layers", "digest", "size"];
  return JSON.stringify(JSON.parse(utf8.decode(bytes)), fields);
}

/** For a manifest that podman fetches itself. It ignores the case of field names and merges repeated fields, so every key counts. */
export function hasUnsafeFields(bytes: Uint8Array): boolean {
  for (const [, quoted, colon] of utf8.decode(bytes).matchAll(/("[^"\\]*(?:\\.[^"\\]*)*")\s*(:)?/g)) {
    const key: string = colon ? JSON.parse(quoted!) : "";
    if (/^urls$/iu.test(key) || isRuntimeAnnotation(key)) return true;
  }
  return false;
}
