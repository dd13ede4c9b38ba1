/** The images that the agent has put into this host's podman. Each is named argosy.invalid/REPOSITORY:DIGEST. Only these and old builds are removed. */

import { messageOf } from "../../../../base/errors.ts";
import { jsonOrNull } from "../../../../base/json.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { guardSpace } from "../../../../host/disk-reserve.ts";
import { type ImageName, isDigest, localNamesOf, pushedRepository } from "../../../spec/model/image.ts";
import { qualifiedImage } from "../../../spec/model/spec.ts";
import { explained } from "../../driver/core/causes.ts";
import { findStorage } from "../../driver/host/podman-storage.ts";
import { podman, podmanEnvironment } from "../../driver/host/programs.ts";
import type { Failure, ImageChecker } from "../../driver/host/replica-host.ts";
import { ImageError } from "../core/errors.ts";
import type { ListedImage } from "../core/old-builds.ts";
import { loopbackRegistry } from "./loopback.ts";

/** Part of an entry of `podman images --format=json`. */
interface Listing {
  readonly Id: string;
  readonly ParentId?: string;
  readonly Names?: readonly string[] | null;
  readonly History?: readonly string[] | null;
}

const commandMs = 120_000;
const pullMs = 600_000;

export function localName(name: ImageName, digest: string): string {
  return `${loopbackRegistry}/${pushedRepository(name)}:${digest.slice("sha256:".length)}`;
}

export class LocalImages {
  readonly #commands: Commands;
  readonly #storage: ImageChecker["storage"];

  constructor(commands: Commands, storage: ImageChecker["storage"] = () => findStorage(commands)) {
    this.#storage = storage;
    this.#commands = commands;
  }

  /** By their local names, the digests of their pins. */
  async list(): Promise<Map<string, string>> {
    const listed = (await this.#output(["images", "--format={{.Repository}}:{{.Tag}}"])) ?? "";
    const entries = listed.split("\n").map((name) => [name, `sha256:${name.split(":")[1]}`] as const);
    return new Map(
      entries.filter(([name, digest]) => name.startsWith(`${loopbackRegistry}/`) && isDigest(digest)),
    );
  }

  /** With the intermediate images of builds. */
  async listAll(): Promise<ListedImage[]> {
    const listed: Listing[] | null = jsonOrNull(await this.#output(["images", "--all", "--format=json"]));
    return (listed ?? []).map(({ Id, ParentId, Names, History }) => ({
      id: Id,
      parent: ParentId || undefined,
      names: Names ?? [],
      formerNames: History ?? [],
    }));
  }

  /** False also if a build has named the image meanwhile. */
  async removeUnnamed(id: string): Promise<boolean> {
    const names = await this.#output(["image", "inspect", "--format={{len .RepoTags}}", "--", id]);
    return names?.trim() === "0" && this.remove(id);
  }

  async has(image: string): Promise<boolean> {
    return (await this.#output(["image", "exists", "--", image])) !== null;
  }

  async idOf(image: string): Promise<string | null> {
    return (await this.#output(["image", "inspect", "--format={{.Id}}", "--", image]))?.trim() ?? null;
  }

  /** The full name under which podman has the image. */
  async find(image: string): Promise<string | null> {
    for (const name of localNamesOf(image)) if (await this.has(name)) return name;
    return null;
  }

  async pull(
    args: readonly string[],
    variables: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<Failure | null> {
    const directory = await this.storageDirectory();
    if (!directory) return this.#pull(args, variables, signal);
    return guardSpace({ directory, signal }, (guarded) => this.#pull(args, variables, guarded)).catch(
      (error: unknown) => ({ problem: messageOf(error) }),
    );
  }

  async #pull(
    args: readonly string[],
    variables: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<Failure | null> {
    const options = { environment: { ...podmanEnvironment(), ...variables }, signal, stopGraceMs: 2000 };
    const { status, errors } = await this.#commands
      .start("podman", ["pull", "--quiet", ...args], options)
      .then(
        ({ stdin, stdout, ended }) => {
          stdin.end();
          stdout.resume();
          return ended;
        },
        (error: unknown) => ({ status: null, errors: messageOf(error) }),
      );
    // podman exits with 0 after SIGTERM.
    return status === 0 && !signal.aborted
      ? null
      : { problem: explained("podman failed", errors), output: errors };
  }

  /** Pulls a missing image with this host's own settings, and returns its name. Rejects with AgentError. */
  async require(image: string, signal: AbortSignal): Promise<string> {
    const found = await this.find(image);
    if (found !== null) return found;
    const failure = await this.pull(
      ["--", qualifiedImage(image)],
      {},
      AbortSignal.any([signal, AbortSignal.timeout(pullMs)]),
    );
    if (failure) throw new ImageError("images.missing", `failed to pull ${image}: ${failure.problem}`);
    return qualifiedImage(image);
  }

  /** False if there is no such image. */
  async tag(image: string, name: string): Promise<boolean> {
    return (await this.#output(["tag", "--", image, name])) !== null;
  }

  /** Removes only the name if the image has another. False if a container uses it. */
  async remove(name: string): Promise<boolean> {
    // Without the flag, which podman 3 lacks, unnamed images that this one is built on would go too.
    const flags = (await this.#output(["rmi", "--help"]))?.includes("--no-prune") ? ["--no-prune"] : [];
    return (await this.#output(["rmi", ...flags, "--", name])) !== null;
  }

  /** The repository digests of the image that a container runs. */
  async digestsOfContainer(container: string): Promise<string[]> {
    const id = (await this.#output(["container", "inspect", "--format={{.Image}}", "--", container]))?.trim();
    const listed =
      id && (await this.#output(["image", "inspect", "--format={{json .RepoDigests}}", "--", id]));
    return listed ? (JSON.parse(listed) ?? []) : [];
  }

  async storageDirectory(): Promise<string | null> {
    return (await this.#storage().catch(() => null))?.root ?? null;
  }

  /** Null if it fails, or podman is not installed. */
  async #output(args: readonly string[]): Promise<string | null> {
    if (this.#commands.find("podman") === null) return null;
    const { status, output } = await podman(this.#commands, args, commandMs);
    return status === 0 ? output : null;
  }
}
