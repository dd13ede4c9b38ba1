/** What a launch needs to know about a container's image. */
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Commands } from "../../../../host/command/commands.ts";
import { replicaNeedsOf } from "../../../../units/core/replica.ts";
import { isImageId, localNamesOf } from "../../../spec/model/image.ts";
import { isCachePath, mountPoints, uncoveredPaths } from "../../../spec/model/image-data.ts";
import { imageCheckOf } from "../core/image-check.ts";
import { ownPaths } from "../core/image-data.ts";
import { type ImageMetadata, metadataProblem } from "../core/image-metadata.ts";
import type { LaunchFacts, ReplicaUnit } from "../core/unit.ts";
import { checkImageDevices, hasUntrustedImage } from "./image-devices.ts";
import { directoryInRoot, withImageRoot } from "./image-files.ts";
import { imageVolumeOf } from "./image-volumes.ts";
import { imageSourceOf, localImage, pullAgain } from "./images.ts";
import { podman } from "./programs.ts";
import type { Failure, Refetch, ReplicaHost } from "./replica-host.ts";
import { FailureLog } from "./replica-log.ts";

export type ImageFacts = Required<Pick<LaunchFacts, "imageVolumes" | "imageCheck" | "image">>;

/** Part of the output of `podman image inspect`. */
interface Inspection extends ImageMetadata {
  readonly Id: string;
  readonly Config?: ImageMetadata["Config"] & {
    readonly Volumes?: object | null;
    readonly WorkingDir?: string;
  };
  readonly Healthcheck?: unknown;
  readonly GraphDriver?: { readonly Data?: { readonly UpperDir?: string } | null };
}

const inspectTimeoutMs = 60_000;
/** The replicas of a version that start together share one inspection. */
const inspectionReuseMs = 5000;
const configBytesMax = 4 * 2 ** 20;

interface FetchOptions {
  /** The exact image of the replica's previous launch, for when the registry is not at hand. */
  readonly previous: string | null;
  readonly hasFailed: boolean;
  readonly signal: AbortSignal;
  /** Called if the image has to be pulled first, with the bytes received so far. */
  readonly pulling: (bytes: number) => void;
}

export async function fetchImage(
  unit: ReplicaUnit,
  host: ReplicaHost,
  { previous, hasFailed, signal, pulling }: FetchOptions,
): Promise<ImageFacts | Failure> {
  const { name, settings } = unit;
  if (!settings.container) return { imageVolumes: [], imageCheck: null, image: null };
  const { image } = settings.container;
  const { service } = settings;
  const version = replicaNeedsOf(unit.options)?.version ?? 0;
  const { pin, mayPull, build } = imageSourceOf(host.cluster, service, version);
  const images = pin && (await host.images?.());
  const isUntrusted = hasUntrustedImage(unit);
  const names = localNamesOf(image);
  const keyOf = (exact: string): string => `${service} ${version} ${exact}`;
  let exact = pin && images ? images.nameOf(image, pin) : (previous ?? build?.id ?? names[0]!);
  const request = { service, version, image, isUntrusted, signal, progress: pulling };
  const fetch = (refetch: Refetch): Promise<Failure | null> =>
    pin && images
      ? images.fetch({ ...request, pin, storageFlags: refetch.storageFlags })
      : pullAgain({ image, mayPull }, refetch, host.commands);
  const prepare = async (): Promise<Failure | null> => {
    const damage = (await (await host.imageChecker?.())?.prepare({ name: exact, hasFailed, fetch })) ?? null;
    if (!damage || images) return damage;
    // There may be no other copy, and the damaged files may not be needed.
    host.logger.warn({ unit: name, problem: damage.problem }, "starting a replica from a damaged image");
    await new FailureLog(name, host).record({ problem: "warning", output: damage.problem });
    return null;
  };
  // A name may mean another build by now.
  const inspectExact = async (): Promise<Inspection | null> =>
    !images && build && !isImageId(exact) ? null : inspect(keyOf(exact), exact, host);
  // The inspection fails for some damage, so it is repeated after the check. A successful one is shared.
  const [damage] = await Promise.all([prepare(), inspectExact().catch(() => null)]);
  if (damage) return damage;
  let found = await inspectExact();
  if (found === null) {
    if (images) pulling(0);
    else if (!build && !names.includes(exact))
      throw new Error("the store has no record of this version's image");
    const fetched = await (pin && images
      ? images.fetch({ ...request, pin })
      : localImage({ image, mayPull, build }, host, () => pulling(0)));
    if (typeof fetched === "string") exact = fetched;
    else if (fetched) return fetched;
    // The pull may have reused damaged layers.
    const inherited = await prepare();
    if (inherited) return inherited;
    // An inspection that is under way may have begun before the image arrived.
    host.inspections.delete(keyOf(exact));
    found = await inspect(keyOf(exact), exact, host);
  }
  if (found === null) return { problem: `failed to inspect image ${exact}; remove it with podman rmi` };
  const problem = isUntrusted && metadataProblem(found);
  if (problem) return { problem };
  const paths = ownPaths(unit, Object.keys(found.Config?.Volumes ?? {}), host.cluster);
  const missing = await missingWorkingDirectory(unit, found, host.commands);
  const stored = await storedConfig(found).catch(() => null);
  const volumes = [...new Set([...paths, ...uncoveredPaths(missing, [])])];
  const isCache = (path: string): boolean => !paths.includes(path) || isCachePath(settings, path);
  const refusal = isUntrusted && (await checkImageDevices(unit, { id: found.Id, volumes }, host));
  if (refusal) return refusal;
  return {
    image: exact === image ? null : exact,
    imageVolumes: volumes.map((path) => ({
      ...imageVolumeOf(name, path, host),
      ...(isCache(path) && { isCache: true as const }),
    })),
    imageCheck: imageCheckOf(found.Healthcheck ?? stored?.Healthcheck, settings, stored?.Shell),
  };
}

/** For a running replica, which an earlier release may have started without this check. */
export async function checkImageMetadata(image: string, host: ReplicaHost): Promise<Failure | null> {
  const found = await inspect(image, image, host);
  const problem = found ? metadataProblem(found) : `failed to inspect image ${image}; restart the service`;
  return problem ? { problem } : null;
}

/** Null if the image is not on this host or cannot be read. */
async function inspect(
  key: string,
  image: string,
  { commands, inspections }: ReplicaHost,
): Promise<Inspection | null> {
  const run = async (): Promise<string | null> => {
    const result = await podman(commands, ["image", "inspect", "--", image], inspectTimeoutMs).catch(
      (error) => {
        inspections.delete(key);
        throw error;
      },
    );
    if (result.status === 0) setTimeout(() => inspections.delete(key), inspectionReuseMs).unref();
    else inspections.delete(key);
    return result.status === 0 ? result.output : null;
  };
  if (!inspections.has(key)) inspections.set(key, run());
  return (JSON.parse((await inspections.get(key)) ?? "[]") as Inspection[])[0] ?? null;
}

/**
 * BuildKit writes a HEALTHCHECK into OCI images too, where Docker uses it and podman does not show it. Nor does podman show SHELL.
 * The overlay storage driver keeps the image's configuration in a file that is named after its digest.
 */
async function storedConfig({ Id, GraphDriver }: Inspection): Promise<Record<string, unknown> | null> {
  const layer = GraphDriver?.Data?.UpperDir;
  if (!layer) return null;
  const path = join(layer, "../../../overlay-images", Id, `=${btoa(`sha256:${Id}`)}`);
  return (await stat(path)).size > configBytesMax ? null : JSON.parse(await readFile(path, "utf8")).config;
}

/** Docker creates a missing working directory, and podman refuses to start unless it is on a mount. */
async function missingWorkingDirectory(
  { settings }: ReplicaUnit,
  { Id, Config }: Inspection,
  commands: Commands,
): Promise<string[]> {
  const path = settings.container?.workingDirectory;
  const mounts = [
    ...mountPoints(settings).map(({ target }) => target),
    ...Object.keys(Config?.Volumes ?? {}),
    "/dev",
    "/proc",
    "/sys",
  ];
  if (
    !path ||
    path === Config?.WorkingDir ||
    mounts.some((mount) => join(path, "/").startsWith(join(mount, "/")))
  )
    return [];
  return withImageRoot(Id, commands, async (root) =>
    (await directoryInRoot(root, path)) === null ? [path] : [],
  );
}
