/** `agent service list`. Apart from inspect.ts, which loads the schema of a service. */

import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { show } from "../output.ts";
import { columns } from "../table.ts";

/** Those of -p, or else all. */
export async function listServices(
  client: ApiClient,
  given: Arguments,
): Promise<{ services: readonly ServiceSummary[] }> {
  const [body, wanted] = [await client.call("GET /argosy/v1/services"), given.maybe("project")];
  return {
    ...body,
    services: body.services.filter(({ project = "default" }) => project === (wanted ?? project)),
  };
}

export const handleList: Handler = async (given, terminal) => {
  const body = await listServices(await connect(given, terminal), given);
  return show(given, terminal, body, () =>
    columns(body.services, {
      SERVICE: ({ name }) => name,
      VERSION: ({ version }) => version,
      STATUS: ({ status }) => status,
      HEALTHY: ({ mode, healthy, wanted }) => (mode === "job" ? null : `${healthy}/${wanted}`),
      RESTARTS: ({ restarts }) => restarts,
      EXIT: ({ exitStatus }) => exitStatus,
      IMAGE: ({ image }) => image,
    }),
  );
};
