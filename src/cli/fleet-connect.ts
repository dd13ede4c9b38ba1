/** From a command line to fleet's API: directly, or through an ssh tunnel (`--tunnel`). */
import type { Arguments } from "./command.ts";
import { endpointOf } from "./common-options.ts";
import { connect } from "./connect.ts";
import { usageError } from "./errors.ts";
import { FleetApi } from "./fleet-api.ts";
import type { Terminal } from "./terminal.ts";

/** Throws CliError. */
export async function connectFleet(given: Arguments, terminal: Terminal): Promise<FleetApi> {
  const tunnel = given.maybe("tunnel");
  if (!tunnel) return new FleetApi(await connect(given, terminal));
  const endpoint = endpointOf(given).split(",")[0]!;
  if (/^https:/.test(endpoint))
    throw usageError(
      "--tunnel does not support TLS endpoints; use an --endpoint without TLS, since SSH encrypts the tunnel",
    );
  const { openTunnel } = await import("./ssh/tunnel.ts");
  const path = await openTunnel(given, tunnel, endpoint);
  return new FleetApi(await connect(given.with({ endpoint: `unix://${path}` }), terminal));
}
