/** From a command line to a client of the agent's API: where it is, and who asks. */
import { unlessAgentError } from "../base/errors.ts";
import { ApiClient, type Credentials } from "./client.ts";
import { accessOf } from "./cluster-kind.ts";
import type { Arguments } from "./command.ts";
import { endpointOf } from "./common-options.ts";
import type { CommandTls } from "./context/client-tls.ts";
import { credentialsInUse, learnServers } from "./context/credentials-file.ts";
import { usageError } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

/** The variable with the password of `--user NAME`. There is no flag for it alone: a command line is everybody's to read. */
export const passwordVariable = "AGENT_PASSWORD";

/** Asks for the password if nothing says it. Throws `cli.usage`. */
export async function connect(given: Arguments, terminal: Terminal): Promise<ApiClient> {
  const endpoints = endpointOf(given);
  const file = credentialsInUse(given, terminal.environment);
  return new ApiClient(
    endpoints,
    await credentialsOf(given, terminal),
    await tlsOf(endpoints, given, terminal),
    accessOf(given, terminal.environment),
    // With --endpoint, this may be a restored copy of the cluster.
    file?.endpoints === endpoints ? (reached, servers) => learnServers(file, reached, servers) : undefined,
  );
}

/** What `--cacert`, `--cert` and `--key` say, for endpoints of which one has TLS. Throws TlsFileError. */
export async function tlsOf(
  endpoints: string,
  given: Arguments,
  terminal: Terminal,
): Promise<CommandTls | undefined> {
  if (!/(^|,)\s*(https|unixs):/.test(endpoints)) return undefined;
  // A short command without TLS should not wait for it.
  const { commandTls } = await import("./context/client-tls.ts");
  const files = { caFile: given.maybe("cacert"), certFile: given.maybe("cert"), keyFile: given.maybe("key") };
  return commandTls(files, credentialsInUse(given, terminal.environment), terminal);
}

/** Who asks; null for nobody in particular. Throws `cli.usage`. */
export async function credentialsOf(given: Arguments, terminal: Terminal): Promise<Credentials | null> {
  const user = given.maybe("user");
  if (user === undefined) return null;
  const colon = user.indexOf(":");
  const name = colon < 0 ? user : user.slice(0, colon);
  if (name === "") throw usageError("--user: the name is missing; use NAME or NAME:PASSWORD");
  if (colon >= 0) return { name, password: user.slice(colon + 1) };
  const password = terminal.environment[passwordVariable] || (await terminal.secret(`Password of ${name}: `));
  if (password === null) {
    throw usageError(
      `--user ${name}: cannot prompt for the password without a terminal; set ${passwordVariable}`,
    );
  }
  return { name, password };
}

/** False if the endpoint does not report it. It only selects advice, so it must not fail a command. */
export async function hasExternalEtcd(client: ApiClient): Promise<boolean> {
  return (await unlessAgentError(client.call("GET /argosy/v1/whoami")))?.hasExternalEtcd === true;
}
