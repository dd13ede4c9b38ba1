/** The shell scripts that `agent machine add` runs as root on the new host, and the meaning of their output. */
import type { Architecture } from "../../../../agent/upgrade/core/executable.ts";
import { type PackageManager, packageManagers } from "./package-managers.ts";
import { commandPath, copyPath, unitPath } from "./service-unit.ts";

export interface RemoteFacts {
  /** As uname prints them. */
  readonly system: string;
  readonly machine: string;
  readonly hostName: string;
  readonly architecture: Architecture | undefined;
  readonly hasSystemd: boolean;
  readonly hasPodman: boolean;
  readonly hasNft: boolean;
  readonly hasBtrfs: boolean;
  readonly packageManager: PackageManager | undefined;
  readonly machineId: string;
  /** The executable of argosy.service; empty without that service. */
  readonly serviceExecutable: string;
  readonly dataDir: string;
  /** Of the file at `copyPath`; empty if there is none. */
  readonly sha256: string;
  readonly freeBytes: number;
}

export function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}

const mark = "argosy-fact";

export const factsScript: string = Object.entries({
  system: "uname -s",
  machine: "uname -m",
  hostName: "uname -n",
  systemd: "ls -d /run/systemd/system",
  podman: "command -v podman",
  nft: "command -v nft",
  btrfs: "command -v btrfs",
  packageManager: Object.keys(packageManagers)
    .map((name) => `command -v ${name}`)
    .join(" || "),
  machineId: "cat /etc/machine-id",
  service: `sed -n "s/^ExecStart=//p" ${unitPath}`,
  dataDir: `sed -n "s/^ExecStart=.* --data-dir //p" ${unitPath}`,
  sha256: `sha256sum ${copyPath}`,
  free: "df -Pk /usr/local | awk 'END { print $4 }'",
})
  .map(([name, command]) => `echo "${mark} ${name} $({ ${command}; } 2>/dev/null)"`)
  .join("; ");

export function parseFacts(output: string): RemoteFacts {
  const fact = (name: string): string => new RegExp(`${mark} ${name} (\\S*)`).exec(output)?.[1] ?? "";
  const machine = fact("machine");
  return {
    system: fact("system"),
    machine,
    hostName: fact("hostName"),
    architecture: machine === "x86_64" ? "x64" : machine === "aarch64" ? "arm64" : undefined,
    hasSystemd: fact("systemd") !== "",
    hasPodman: fact("podman") !== "",
    hasNft: fact("nft") !== "",
    hasBtrfs: fact("btrfs") !== "",
    packageManager: Object.entries(packageManagers).find(([name]) =>
      fact("packageManager").endsWith(name),
    )?.[1],
    machineId: fact("machineId"),
    serviceExecutable: fact("service"),
    dataDir: fact("dataDir"),
    sha256: fact("sha256"),
    freeBytes: fact("free") === "" ? Number.POSITIVE_INFINITY : Number(fact("free")) * 1024,
  };
}

/** Reads the executable from standard input. It gets its name only if it has this checksum and runs. */
export function installScript(sha256: string): string {
  return [
    "set -e",
    `mkdir -p "$(dirname ${copyPath})"`,
    `new=${copyPath}.$$`,
    `trap 'rm -f $new' EXIT; trap 'exit 1' HUP INT TERM PIPE`,
    "cat >$new",
    `echo "${sha256}  $new" | sha256sum -c >/dev/null 2>&1 || { echo the copy has a wrong SHA-256 >&2; exit 1; }`,
    "chmod 755 $new",
    "$new version | grep -q '^agent ' || { echo the file is not an agent that runs on this host >&2; exit 1; }",
    `sync $new; mv -f $new ${copyPath}`,
    // Another program of that name is left alone.
    `ln -s ${copyPath} ${commandPath} 2>/dev/null || true`,
    `sync "$(dirname ${copyPath})" "$(dirname ${copyPath})/.."`,
  ].join("; ");
}
