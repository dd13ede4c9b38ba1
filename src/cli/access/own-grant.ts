/** The limits of the credentials in use. */
import type { Grant } from "../../api/core/access.ts";
import type { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";

/** Undefined unless the caller is a deployer. */
export async function ownGrant(client: ApiClient): Promise<Grant | undefined> {
  try {
    const { projects, deleteData } = await client.call("GET /argosy/v1/whoami");
    return projects && { projects, deleteData };
  } catch (error) {
    // The first releases lack the route. The command's next request reports any other problem.
    if (error instanceof CliError) return undefined;
    throw error;
  }
}
