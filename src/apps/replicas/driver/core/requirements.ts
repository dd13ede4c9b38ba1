/** What replicas require of a host. */
import type { MissingFeature } from "../../../../units/core/replica.ts";

/** podman 3.4 is that of Ubuntu 22.04. systemd before 247 ignores LoadCredential=, and before 242 NetworkNamespacePath=. */
export const minimumVersions = { podman: "3.4", systemd: "247", nft: "0.9.8" } as const;

/** The first version number in the output of `PROGRAM --version`. */
export function versionIn(output: string): string | null {
  return /\d{1,6}(?:\.\d{1,6}){0,2}/.exec(output)?.[0] ?? null;
}

export function isOlder(version: string, minimum: string): boolean {
  const parts = version.split(".").map(Number);
  const differences = minimum.split(".").map((part, index) => (parts[index] ?? 0) - Number(part));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

export interface HostFacts {
  /** Null if the program is not used, or its version is unknown. */
  readonly podman: string | null;
  readonly systemd: string | null;
  readonly nft: string | null;
  readonly hasNft: boolean;
  readonly hasInit: boolean;
  /** crun would stack its AppArmor profile on that of a container with no-new-privileges. */
  readonly stacksProfiles: boolean;
  /** The cgroup controllers, of either version. */
  readonly controllers: readonly string[];
  /** A directory of the agent, and one of podman, whose file system is full. */
  readonly fullDirectory: string | undefined;
  readonly fullStorage: string | undefined;
}

/** The features are those of docs/internals/format-services.md. */
export function missingFeatures(host: HostFacts): MissingFeature[] {
  const tooOld = (program: keyof typeof minimumVersions, purpose: string): string | undefined => {
    const [version, minimum] = [host[program], minimumVersions[program]];
    if (version === null || !isOlder(version, minimum)) return undefined;
    return `${program} ${version} is too old for ${purpose}; install ${minimum} or later`;
  };
  const full = (path: string | undefined): string | undefined =>
    path && `the disk of ${path} is full; free some space`;
  const unenforced = (controller: string, key: string): string | false =>
    !host.controllers.includes(controller) &&
    `${key} is not enforced; enable the ${controller} cgroup controller`;
  const reasons = {
    disk: full(host.fullDirectory),
    podman: tooOld("podman", "replicas") ?? full(host.fullStorage),
    isolation: tooOld("systemd", "a program with secrets or on the overlay"),
    ports: host.hasNft ? tooOld("nft", "published ports") : "published ports need nft; install nftables",
    networks: host.hasNft
      ? tooOld("nft", "isolated networks")
      : "isolated networks need nft; install nftables",
    init: !host.hasInit && "no init program for containers is installed; install catatonit",
    "no-new-privileges":
      host.stacksProfiles &&
      "with no-new-privileges, the AppArmor profile of crun can block the container's signals and network; remove the option, or replace the package crun with runc",
    "memory-limit": unenforced("memory", "Memory="),
    "cpu-limit": unenforced("cpu", "CPU="),
  };
  return Object.entries(reasons).flatMap(([feature, reason]) => (reason ? { feature, reason } : []));
}
