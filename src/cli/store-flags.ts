/**
 * The flags of every store command under the agent's name: those of etcdctl, and where the agent's other commands have the same one
 * (common-options.ts), its name and its variable too. `agent put` has to reach the cluster that `agent status` shows.
 */
import { connectionOptions } from "./common-options.ts";
import type { Flag, Parsed } from "./compat/etcdctl/flags.ts";
import { variableOf as etcdVariableOf, globalFlags, withEnvironment } from "./compat/etcdctl/global-flags.ts";
import { variableOf } from "./environment.ts";

/** The agent's name of a flag of etcdctl; undefined if it has none. */
function ownName({ name }: Flag): string | undefined {
  if (name === "endpoints") return "endpoint";
  // Not an option of the agent, since a command line is everybody's to read; its variable is.
  return name === "password" || name in connectionOptions ? name : undefined;
}

const credentials: Flag = {
  name: "credentials",
  kind: "text",
  initial: "",
  describe: connectionOptions.credentials!.describe!,
};

export const agentFlags: readonly Flag[] = [...globalFlags, credentials].flatMap((flag) => {
  // As the agent's other commands have it: -o, --output.
  if (flag.name === "write-out")
    return [flag, { ...flag, short: "o", alias: "output", describe: "Output format; equivalent to -w" }];
  const own = ownName(flag);
  if (own === undefined) return flag;
  const describe = `${flag.describe} [$${variableOf(own)}]`;
  return { ...flag, describe, ...(own === flag.name ? {} : { alias: own }) };
});

/** A flag wins over the agent's variable, and that over etcdctl's. */
export const withAgentEnvironment: typeof withEnvironment = (parsed, environment, warn) => {
  const values = new Map(parsed.values);
  for (const flag of agentFlags) {
    const own = ownName(flag);
    const value = own && environment[variableOf(own)];
    if (value && flag.name !== "password" && !values.has(flag.name)) values.set(flag.name, value);
  }
  const user = values.get("user");
  const password = environment[variableOf("password")];
  if (user !== undefined && !user.includes(":") && password && !values.has("password"))
    values.set("password", password);
  const left = Object.entries(environment).filter(
    ([variable]) => !isOverruled(variable, values, environment),
  );
  return withEnvironment({ ...parsed, values }, Object.fromEntries(left), warn);
};

/** Variables of etcdctl that mean nothing without another: who takes that from elsewhere has no use for them. */
const partners: Readonly<Record<string, string>> = {
  ETCDCTL_PASSWORD: "user",
  ETCDCTL_CERT: "key",
  ETCDCTL_KEY: "cert",
};

/** Whether a variable of etcdctl is about something that is said already. */
function isOverruled(
  variable: string,
  values: Parsed["values"],
  environment: Parameters<typeof withEnvironment>[1],
): boolean {
  if ([...values.keys()].some((name) => etcdVariableOf(name) === variable)) return true;
  if (variable === "ETCDCTL_DISCOVERY_SRV") return values.has("endpoints");
  if (variable === "ETCDCTL_PASSWORD" && values.get("user")?.includes(":")) return true;
  const partner = partners[variable];
  return partner !== undefined && values.has(partner) && Boolean(environment[etcdVariableOf(partner)]);
}
