/** Questions about the members, which a majority of the servers has to answer. */
import { KvError } from "../../store/state/kv.ts";
import { failure } from "../errors.ts";
import { withRemote } from "../remote.ts";
import { withEtcdctlVariables } from "../store-connection.ts";

const majority = "check with agent status that a majority of the servers is running";

/** What to look at, by the code of the refusal. */
const advice: Readonly<Record<string, string>> = {
  "kv.timeout": majority,
  "kv.no-leader": majority,
  "kv.unhealthy-cluster":
    "a member is unreachable, or reconnected less than 5 s ago; find it with agent status, and remove it first if it is permanently lost",
  "kv.not-enough-started-members":
    "first start or remove the members that agent member list shows as unstarted",
};

/** As `withRemote`; says what to look at when the servers cannot do it now. */
export const askMajority: typeof withRemote = async (given, terminal, work) => {
  try {
    return await withRemote(withEtcdctlVariables(given, terminal), terminal, work);
  } catch (error) {
    const more = error instanceof KvError ? advice[error.code] : undefined;
    if (!(error instanceof KvError) || more === undefined) throw error;
    throw failure(`${error.message}; ${more}`);
  }
};
