/** The data in an image's VOLUME, which does not follow its replica to another host. */
import type { ImageDataView } from "../../apps/projects/core/status.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";

/** For advice only: none if it cannot be listed. */
export async function knownImageData(client: ApiClient): Promise<readonly ImageDataView[]> {
  const listed = await unlessFailed(client.optional("GET /argosy/v1/projects", { timeoutMs: 2000 }));
  return listed?.projects.flatMap(({ imageData }) => imageData) ?? [];
}

export function leftBehindWarning({ service, host, paths }: ImageDataView): string {
  return `agent: warning: a replica of ${service} that leaves ${host} starts without its data in ${paths.join(", ")}; the host saves the data as a volume that you can mount (see agent volume list)`;
}
