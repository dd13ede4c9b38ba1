/** Pulls images before a unit starts, so that a missing or slow image never appears as a running replica. */

import { messageOf } from "../../../base/errors.ts";
import type { Commands } from "../../../host/command/commands.ts";
import { type ImagePin, isDigest } from "../../spec/image.ts";
import { qualifiedImage } from "../../spec/spec.ts";
import { explained } from "../core/causes.ts";
import type { ClusterView } from "../core/volume-gate.ts";
import { podman } from "./programs.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";

const pullTimeoutMs = 30 * 60_000;
const lookupTimeoutMs = 60_000;

/** The pin is not in the unit's text, because a version that is already running may get one. */
export function imageSourceOf(
  { registry }: ClusterView,
  service: string,
  version: number,
): { pin: ImagePin | null; mayPull: boolean } {
  try {
    const { image, pull } = JSON.parse(registry.records.get(`versions/${service}/${version}`)?.value ?? "{}");
    return { pin: isDigest(image?.digest) ? image : null, mayPull: pull !== "never" };
  } catch {
    return { pin: null, mayPull: true };
  }
}

/** For a version without a pin. Null once the image is on this host. Calls `pulling` if it has to be pulled. */
export async function imageProblem(
  { image, mayPull }: { image: string; mayPull: boolean },
  { commands, pulls }: Pick<ReplicaHost, "commands" | "pulls">,
  pulling: () => void,
): Promise<Failure | null> {
  const { status, errors } = await podman(commands, ["image", "exists", "--", image], lookupTimeoutMs);
  if (status === 0) return null;
  if (status !== 1) return { problem: explained(`failed to look up image ${image}`, errors), output: errors };
  if (!mayPull || image.startsWith("localhost/"))
    return {
      problem: `image ${image} not found on this host; build or load it with podman, or run agent image push`,
    };
  pulling();
  const pull = pulls.get(image) ?? pullImage(image, commands).finally(() => pulls.delete(image));
  pulls.set(image, pull);
  return pull;
}

async function pullImage(image: string, commands: Commands): Promise<Failure | null> {
  const reference = qualifiedImage(image);
  const output = await podman(commands, ["pull", "--quiet", "--", reference], pullTimeoutMs).then(
    ({ status, errors }) => (status === 0 ? null : errors),
    messageOf,
  );
  return output === null ? null : { problem: explained(`failed to pull image ${image}`, output), output };
}
