/** Inspects the programs, cgroups and disks that replicas depend on. */
import { existsSync, readFileSync } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { SharedRun } from "../../../../base/shared-run.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { type HostFacts, isOlder, versionIn } from "../core/requirements.ts";
import { crunProfile, installCrunWrapper } from "./apparmor.ts";
import type { ReplicaHostOptions } from "./replica-host.ts";

/** Statically linked, so that they run in any image. */
const initPrograms = [
  "/usr/libexec/podman/catatonit",
  "/usr/lib/podman/catatonit",
  "/usr/libexec/catatonit/catatonit",
  "catatonit",
  "tini-static",
  "docker-init",
];
const podmanStorage = "/var/lib/containers";
const freeBytesMin = 2 ** 20;

export function findInit(commands: Commands): string | null {
  return initPrograms.map((program) => commands.find(program)).find((path) => path !== null) ?? null;
}

/** Those of cgroup v2. Of cgroup v1, only `pids`, whose limit podman always sets. */
export function cgroupControllers(): string[] {
  try {
    return readFileSync("/sys/fs/cgroup/cgroup.controllers", "utf8").trim().split(" ");
  } catch {
    return existsSync("/sys/fs/cgroup/pids/tasks") ? ["pids"] : [];
  }
}

export class HostInspector {
  readonly #options: ReplicaHostOptions;
  readonly #commands: Commands;
  readonly #versions = new Map<
    string,
    { readonly changedAt: number; readonly version: Promise<string | null> }
  >();
  readonly #wrapper = new SharedRun(() =>
    installCrunWrapper(`${this.#options.dataDir}/runtime`, this.#commands),
  );

  constructor(options: ReplicaHostOptions, commands: Commands) {
    this.#options = options;
    this.#commands = commands;
  }

  /** Never rejects. */
  async facts(): Promise<HostFacts> {
    const { driver, dataDir } = this.#options;
    return {
      podman: await this.#versionOf("podman").catch(() => null),
      systemd: driver === "systemd" ? await this.#versionOf("systemctl").catch(() => null) : null,
      nft: await this.#versionOf("nft").catch(() => null),
      hasNft: this.#commands.find("nft") !== null,
      hasInit: findInit(this.#commands) !== null,
      stacksProfiles: (await this.#stacking()) === "unavoidable",
      controllers: [
        ...cgroupControllers(),
        ...["memory", "cpu"].filter((name) => existsSync(`/sys/fs/cgroup/${name}/tasks`)),
      ],
      fullDirectory: (await ifFull(dataDir)) ?? (await ifFull("/run")),
      fullStorage: await ifFull(podmanStorage),
    };
  }

  /** The log driver `passthrough` is untested before podman 4.3, and SELinux may deny a container the unit's pipe. */
  async passesOutput(): Promise<boolean> {
    const version = await this.#versionOf("podman").catch(() => null);
    return version !== null && !isOlder(version, "4.3") && !existsSync("/sys/fs/selinux/enforce");
  }

  /** For a container with no-new-privileges. Null if podman's own runtime is right, or there is no better one. */
  async runtimePath(): Promise<string | null> {
    const path = (await this.#stacking()) === "avoidable" ? await this.#wrapper.run() : null;
    return path && this.#commands.find(path);
  }

  /** Whether crun would stack two AppArmor profiles. */
  async #stacking(): Promise<"none" | "avoidable" | "unavoidable"> {
    const profile = this.#commands.find("crun") ? await crunProfile() : "none";
    if (profile === "none") return "none";
    const wrapper = `${this.#options.dataDir}/runtime/crun`;
    const isNoexec = existsSync(wrapper) && !this.#commands.find(wrapper);
    return profile === "name-only" && this.#commands.find("aa-exec") && !isNoexec
      ? "avoidable"
      : "unavoidable";
  }

  /** Runs the program again only after it has been replaced. */
  async #versionOf(program: string): Promise<string | null> {
    const path = this.#commands.find(program);
    if (path === null) return null;
    const changedAt = (await stat(path)).ctimeMs;
    if (this.#versions.get(program)?.changedAt !== changedAt) {
      const version = this.#commands.run(path, ["--version"]).then(({ output }) => versionIn(output));
      this.#versions.set(program, { changedAt, version });
      version.catch(() => this.#versions.delete(program));
    }
    return this.#versions.get(program)!.version;
  }
}

/** File systems without a fixed size or number of inodes report a total of 0. */
async function ifFull(path: string): Promise<string | undefined> {
  const disk = await statfs(path).catch(() => null);
  if (disk === null) return undefined;
  const isFull =
    (disk.blocks > 0 && disk.bfree * disk.bsize < freeBytesMin) || (disk.files > 0 && disk.ffree === 0);
  return isFull ? path : undefined;
}
