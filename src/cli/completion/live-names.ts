import type { ApiClient } from "../client.ts";
import { Arguments } from "../command.ts";
import { connectionOptions } from "../common-options.ts";
import { connect } from "../connect.ts";
import { withDefaultConnection } from "../default-connection.ts";
import { fromEnvironment } from "../environment.ts";
import { FleetApi } from "../fleet-api.ts";
import type { Terminal } from "../terminal.ts";
import type { Expected, NameKind } from "./expected.ts";

const timeoutMs = 1000;

type Named = readonly { readonly name: string }[];

async function list(kind: NameKind, client: ApiClient): Promise<Named> {
  if (kind === "units") return new FleetApi(client).units();
  if (kind === "services") return (await client.call("GET /argosy/v1/services")).services;
  if (kind === "secrets") return (await client.call("GET /argosy/v1/secrets")).secrets;
  if (kind === "volumes")
    return (await client.call("GET /argosy/v1/volumes")).volumes.map(({ id }) => ({ name: id }));
  return (await client.call("GET /argosy/v1/status"))[kind] ?? [];
}

/** Never prompts. A request that fails or times out contributes no names. */
export async function liveNames({ names = [], typed }: Expected, terminal: Terminal): Promise<string[]> {
  const { environment } = terminal;
  // ssh could prompt, and without the tunnel the endpoint would be a different cluster.
  if (typed.tunnel || environment.AGENT_TUNNEL) return [];
  const flags = Object.entries(typed).map(([flag, value]) => [
    flag,
    value.startsWith("~/") ? `${environment.HOME}${value.slice(1)}` : value,
  ]);
  const given = new Arguments({
    ...fromEnvironment(connectionOptions, environment),
    ...Object.fromEntries(flags),
  });
  const read = async (kind: NameKind): Promise<string[]> => {
    const silent = {
      ...terminal,
      environment: { ...environment, AGENT_SSH_BATCH: "1" },
      secret: async () => null,
    };
    const client = await connect(withDefaultConnection(given, environment), silent);
    return (await list(kind, client)).map(({ name }) => String(name));
  };
  const timeout = Promise.withResolvers<string[]>();
  const timer = setTimeout(timeout.resolve, timeoutMs, []);
  const found = await Promise.all(
    names.map((kind) => Promise.race([read(kind).catch(() => []), timeout.promise])),
  );
  clearTimeout(timer);
  return found.flat();
}
