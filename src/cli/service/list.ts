/** `agent service list`. Apart from inspect.ts, which loads the schema of a service. */
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { show } from "../output.ts";
import { columns } from "../table.ts";

export const handleList: Handler = async (given, terminal) => {
  const body = await (await connect(given, terminal)).call("GET /argosy/v1/services");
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
