/** `etcdctl lease grant`. */
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { parseProblem, safeNumber } from "../flags.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { sayingWhat } from "./saying-what.ts";

export const handleGrant: Handler = async (call) => {
  const ttl = call.given.onlyWord("lease grant command needs TTL argument");
  if (!/^[+-]?\d+$/.test(ttl)) throw badArguments(`bad TTL (${parseProblem("ParseInt", ttl)})`);
  const granted = await withServers(
    call,
    ({ kv, options }) => sayingWhat("grant lease", kv.leaseGrant({ TTL: safeNumber(ttl) }, options)),
    { patient: true },
  );
  await show(call, "leaseGrant", granted);
};
