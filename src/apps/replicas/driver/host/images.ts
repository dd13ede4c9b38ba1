/** Pulls images before a unit starts, so that a missing or slow image never appears as a running replica. */

import { messageOf } from "../../../../base/errors.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import {
  type Build,
  type ImagePin,
  imageText,
  isDigest,
  isImageId,
  localNamesOf,
  parseImage,
  shortDigest,
} from "../../../spec/model/image.ts";
import { qualifiedImage } from "../../../spec/model/spec.ts";
import { accessDenied, explained } from "../core/causes.ts";
import type { ClusterView } from "../core/volume-gate.ts";
import { LocalBuilds } from "./builds.ts";
import { hostArchitecture } from "./offer.ts";
import { podman } from "./programs.ts";
import type { Failure, Refetch, ReplicaHost } from "./replica-host.ts";

const pullTimeoutMs = 30 * 60_000;
const lookupTimeoutMs = 60_000;

interface LocalSource {
  readonly mayPull: boolean;
  /** The version's build for this host, and its image ID if this host had it at the deploy. */
  readonly build?: { readonly digest: string; readonly id: string | null } | undefined;
}

/** The pin is not in the unit's text, because a version that is already running may get one. */
export function imageSourceOf(
  { registry, machine }: ClusterView,
  service: string,
  version: number,
): LocalSource & { readonly pin: ImagePin | null } {
  try {
    const { image, pull, builds } = JSON.parse(
      registry.records.get(`versions/${service}/${version}`)?.value ?? "{}",
    );
    const own = (builds as Build[] | undefined)?.find(
      ({ architecture }) => architecture === hostArchitecture,
    );
    const build = own && { digest: own.digest, id: isImageId(own.ids[machine]) ? own.ids[machine] : null };
    return { pin: isDigest(image?.digest) ? image : null, mayPull: pull !== "never", build };
  } catch {
    return { pin: null, mayPull: true };
  }
}

/** podman's ID or full name of the image of a version without a pin. Calls `pulling` if it has to be pulled. */
export async function localImage(
  source: LocalSource & { readonly image: string },
  host: Pick<ReplicaHost, "commands" | "pulls" | "hasExternalEtcd">,
  pulling: () => void,
): Promise<string | Failure> {
  const { image, build } = source;
  const name = await findOrPull(source, host, pulling);
  if (typeof name !== "string" || !build || name === build.id) return name;
  const found = await new LocalBuilds(host.commands).find(name);
  if (found?.digest === build.digest) return found.id;
  return {
    problem: `image ${image} on this host differs from this version's build (${shortDigest(build.digest)}); load that build here, or run agent image push ${image} and agent deploy --pull`,
  };
}

async function findOrPull(
  { image, mayPull, build }: LocalSource & { readonly image: string },
  { commands, pulls, hasExternalEtcd }: Pick<ReplicaHost, "commands" | "pulls" | "hasExternalEtcd">,
  pulling: () => void,
): Promise<string | Failure> {
  for (const name of [...(build?.id ? [build.id] : []), ...localNamesOf(image)]) {
    const { status, errors } = await podman(commands, ["image", "exists", "--", name], lookupTimeoutMs);
    if (status === 0) return name;
    if (status !== 1)
      return { problem: explained(`failed to look up image ${image}`, errors), output: errors };
  }
  if (!mayPull || image.startsWith("localhost/")) {
    const push = hasExternalEtcd ? "" : `, or run agent image push ${image}`;
    return { problem: `image ${image} not found on this host; build or load it with podman${push}` };
  }
  pulling();
  const pull = pulls.get(image) ?? pullImage(image, commands).finally(() => pulls.delete(image));
  pulls.set(image, pull);
  const failure = await pull;
  if (hasExternalEtcd && accessDenied.test(failure?.output ?? ""))
    return {
      ...failure,
      problem: `failed to pull image ${image} (it does not exist, or the registry needs a login; run podman login as root on each host)`,
    };
  return failure ?? qualifiedImage(image);
}

/** Fetches a damaged image without a pin from its registry. By digest, because the tag may have moved. */
export async function pullAgain(
  { image, mayPull }: { readonly image: string; readonly mayPull: boolean },
  { storageFlags, digest }: Refetch,
  commands: Commands,
): Promise<Failure | null> {
  const name = parseImage(image);
  if (!name || !mayPull || image.startsWith("localhost/"))
    return { problem: `remove ${image} with podman rmi, then build or load it again` };
  return pullImage(imageText({ ...name, reference: digest }), commands, storageFlags);
}

async function pullImage(
  image: string,
  commands: Commands,
  flags: readonly string[] = [],
): Promise<Failure | null> {
  const reference = qualifiedImage(image);
  const output = await podman(commands, ["pull", "--quiet", ...flags, "--", reference], pullTimeoutMs).then(
    ({ status, errors }) => (status === 0 ? null : errors),
    messageOf,
  );
  return output === null ? null : { problem: explained(`failed to pull image ${image}`, output), output };
}
