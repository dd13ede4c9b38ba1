/** `etcdctl lease revoke`. */
import type { Handler } from "../command.ts";
import { leaseId, parseLeaseId } from "../ids.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { sayingWhat } from "./saying-what.ts";

export const handleRevoke: Handler = async (call) => {
  const text = call.given.onlyWord("lease revoke command needs 1 argument");
  const ID = parseLeaseId(text);
  const answer = await withServers(
    call,
    ({ kv, options }) => sayingWhat("revoke lease", kv.leaseRevoke({ ID }, options)),
    { patient: true },
  );
  await show(call, "done", { ...answer, text: `lease ${leaseId(ID)} revoked` });
};
