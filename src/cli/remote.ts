/** From a command line to the store's gRPC API, for what the plain HTTP API does not have: members and snapshots. */

import { silent } from "../base/ports.ts";
import { systemClock } from "../host/clock.ts";
import { RemoteKv } from "../store/client/remote-kv.ts";
import { type CallOptions, KvError } from "../store/state/kv.ts";
import { behindAdvice, serverBehind } from "../store/state/wire/status.ts";
import { endpointsOf, unreachable } from "./client.ts";
import { accessOf } from "./cluster-kind.ts";
import type { Arguments } from "./command.ts";
import { credentialsOf, tlsOf } from "./connect.ts";
import { CliError } from "./errors.ts";
import { identityProblem } from "./response-errors.ts";
import type { Terminal } from "./terminal.ts";

/** How long an answer may take; members that are added or removed are waited for longer. */
const requestTimeoutMs = 15_000;

/** Refusals for who one is, as the plain HTTP API gives them. */
const identityStatus: Readonly<Record<string, number>> = {
  "auth.user-empty": 401,
  "auth.failed": 401,
  "auth.permission-denied": 403,
};

/** Does `work` with a client of `--endpoint`, as `--user`. Throws KvError, `cli.unreachable`, `cli.refused` and what `work` throws. */
export async function withRemote<Result>(
  given: Arguments,
  terminal: Terminal,
  work: (remote: RemoteKv, options: CallOptions) => Promise<Result>,
): Promise<Result> {
  const credentials = await credentialsOf(given, terminal);
  const endpoints = endpointsOf(given.text("endpoint"));
  const access = accessOf(given, terminal.environment);
  const tls = await tlsOf(endpoints.join(), given, terminal);
  const reachable = await tls?.dialer?.reachable(endpoints).catch((error: unknown) => {
    throw unreachable(endpoints[0]!, error, access);
  });
  const options = { endpoints: reachable ?? endpoints, requestTimeoutMs, ...(tls ? { tls: () => tls } : {}) };
  const remote = new RemoteKv(options, { clock: systemClock, logger: silent });
  try {
    if (credentials === null) return await work(remote, {});
    const { name, password } = credentials;
    const { token } = await remote.call("Authenticate", { name, password });
    return await work(remote, { caller: { user: name, authRevision: 0, token } });
  } catch (error) {
    const status = error instanceof KvError ? (identityStatus[error.code] ?? 0) : 0;
    const problem = identityProblem(status, credentials?.name, access);
    if (problem !== null) {
      throw new CliError(`${endpoints[0]} ${problem}`, { code: "cli.refused", status }, { cause: error });
    }
    if (error instanceof KvError && error.message === serverBehind)
      throw new KvError(error.code, behindAdvice);
    // The servers' own `kv.unavailable` has no cause; a connection's says what the system said in its own.
    if (error instanceof KvError && error.code === "kv.unavailable" && error.cause !== undefined)
      throw unreachable(
        endpoints[0]!,
        error.cause instanceof Error ? error.cause.cause : error.cause,
        access,
      );
    throw error;
  } finally {
    remote.close();
  }
}
