/** The limits of the credentials in use. */
import type { Grant } from "../../host/routes/core/access.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";

/** Undefined unless the caller is a deployer. */
export async function ownGrant(client: ApiClient): Promise<Grant | undefined> {
  // The first releases lack the route. The command's next request reports any other problem.
  const caller = await unlessFailed(client.call("GET /argosy/v1/whoami"));
  return caller?.projects && { projects: caller.projects, deleteData: caller.deleteData };
}
