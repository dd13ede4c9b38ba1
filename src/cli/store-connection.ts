/** `agent member` and `agent snapshot save` are etcdctl's commands in another form, so they find the cluster as `agent get` does. */

import { endpointsOf } from "./client.ts";
import type { Arguments } from "./command.ts";
import { connectionOptions, defaultEndpoint } from "./common-options.ts";
import { withDefaultConnection } from "./compat/etcdctl/global-flags.ts";
import { withAgentEnvironment } from "./store-flags.ts";
import type { Terminal } from "./terminal.ts";

/** Fills in from ETCDCTL_* what neither a flag nor an AGENT_* variable says. Throws CtlError for a malformed variable. */
export function withEtcdctlVariables(
  given: Arguments,
  { environment }: Pick<Terminal, "environment">,
): Arguments {
  const own = new Map<string, string>();
  for (const flag of Object.keys(connectionOptions)) {
    const value = given.maybe(flag);
    if (value !== undefined) own.set(flag === "endpoint" ? "endpoints" : flag, value);
  }
  const { values } = withDefaultConnection(
    withAgentEnvironment({ values: own, words: [], separator: undefined }, environment, () => {}),
    environment,
  );
  const {
    endpoints = new URL(defaultEndpoint).host,
    user,
    password,
    credentials,
    cacert,
    cert,
    key,
  } = Object.fromEntries(values);
  const scheme = cacert || cert ? "https" : "http";
  const urls = endpointsOf(endpoints).map((each) =>
    /:\/|^unixs?:/.test(each) ? each : `${scheme}://${each}`,
  );
  const login = user && password && !user.includes(":") ? `${user}:${password}` : user;
  return given.with({ endpoint: urls.join(","), user: login, credentials, cacert, cert, key });
}
