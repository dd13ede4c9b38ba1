/** The JSON bodies of the image routes under /argosy/v1. Times are milliseconds since 1970. */

export interface ImageView {
  readonly digest: string;
  readonly source: "registry" | "pushed";
  /** Its pushed tags, or else the names in the services' files. */
  readonly names: readonly string[];
  readonly size: number;
  /** The hosts whose podman has it. */
  readonly hosts: readonly string[];
  /** The hosts that store all its layers, and can give them to others. */
  readonly copies: readonly string[];
  /** With a kept version that uses it. */
  readonly services: readonly string[];
  /** Those of them that run it. */
  readonly running: readonly string[];
  /** `haproxy` or `restic`, if hosts run it in place of that program. */
  readonly tools: readonly string[];
}

export interface ImageList {
  readonly images: readonly ImageView[];
  /** Hosts that did not respond, and pushed images with too few copies. */
  readonly problems: readonly string[];
}

export interface HostCleanup {
  /** Images removed from podman. */
  readonly images: number;
  /** Of stored layers. */
  readonly bytes: number;
}

export interface PruneResult {
  readonly tags: readonly string[];
  readonly hosts: readonly (HostCleanup & { readonly host: string })[];
  readonly problems: readonly string[];
}

export interface LoginView {
  readonly registry: string;
  readonly username: string;
  readonly updatedAt: number;
}
