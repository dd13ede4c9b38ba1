/** Pulls images before a unit starts, so that a missing or slow image never appears as a running replica. */
import { messageOf } from "../../base/errors.ts";
import type { Commands } from "../../host/command/commands.ts";
import { lastLine, podman } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";

const pullTimeoutMs = 30 * 60_000;
const lookupTimeoutMs = 60_000;

/** Null once the image is on this host. Calls `pulling` if it has to be pulled. */
export async function imageProblem(
  image: string,
  { commands, pulls }: Pick<ReplicaHost, "commands" | "pulls">,
  pulling: () => void,
): Promise<string | null> {
  const { status, errors } = await podman(commands, ["image", "exists", "--", image], lookupTimeoutMs);
  if (status === 0) return null;
  if (status !== 1) return `failed to look up image ${image}: ${lastLine(errors)}`;
  if (image.startsWith("localhost/"))
    return `image ${image} not found on this host; build or load it with podman`;
  pulling();
  const pull = pulls.get(image) ?? pullImage(image, commands).finally(() => pulls.delete(image));
  pulls.set(image, pull);
  return pull;
}

async function pullImage(image: string, commands: Commands): Promise<string | null> {
  // As in Docker, a name without a registry is on Docker Hub.
  const reference = /^[^/]*[.:][^/]*\//.test(image) ? image : `docker.io/${image}`;
  const problem = await podman(commands, ["pull", "--quiet", "--", reference], pullTimeoutMs).then(
    ({ status, errors }) => (status === 0 ? null : lastLine(errors)),
    messageOf,
  );
  return problem === null ? null : `failed to pull image ${image}: ${problem}`;
}
