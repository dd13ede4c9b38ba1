/**
 * The settings that podman copies from an image to its container, and that a deployer's file may not have. The image's volumes, health
 * check and systemd mode are turned off in podman-command.ts.
 */
import { podmanLabel } from "../../../spec/model/baseline.ts";

/** Part of the output of `podman image inspect`. It shows what podman will use, which another JSON parser may read differently. */
export interface ImageMetadata {
  readonly Config?: { readonly Env?: readonly string[] | null; readonly Labels?: object | null };
  readonly Annotations?: object | null;
}

/** The names that podman, OCI runtimes and their common hooks read. podman 4 passes a manifest's annotations on to them. */
const runtimeAnnotation =
  /^(run\.oci|org\.(systemd|criu|opencontainers\.(runc|runtime))|io\.(podman|containers?|kubernetes\.cri(-o)?|katacontainers)|module\.wasm|dev\.gvisor|krun|cdi\.k8s)\./;

/** podman's own annotations of layers and indexes, and the label that can only remove capabilities. */
const harmless = /^io\.containers\.(capabilities$|zstd-chunked\.)/;

export function isRuntimeAnnotation(name: string): boolean {
  return runtimeAnnotation.test(name) && !harmless.test(name);
}

export function metadataProblem({ Config, Annotations }: ImageMetadata): string | null {
  const shown = (name: string): string => name.slice(0, 64).replace(/[^\w./*-]/g, "?");
  // podman takes NAME and PREFIX* from its own environment.
  const variable = Config?.Env?.find((entry) => !entry.includes("="));
  if (variable !== undefined)
    return `the image's variable ${shown(variable)} has no value, so podman would copy it from the host; build the image with NAME=VALUE`;
  const annotation = Object.keys(Annotations ?? {}).find(isRuntimeAnnotation);
  const label = Object.keys(Config?.Labels ?? {}).find(
    (name) => podmanLabel.test(name) && !harmless.test(name),
  );
  const name = annotation ?? label;
  if (name === undefined) return null;
  return `the image has the ${annotation ? "annotation" : "label"} ${shown(name)}, which a deployer may not set; build it without that`;
}
