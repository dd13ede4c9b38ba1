/** A server that wants a client's certificate closes right after the handshake: what the user hears who gave none. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../../src/base/ports.ts";
import { explain } from "../../../src/cli/compat/etcdctl/refusal.ts";
import type { Terminal } from "../../../src/cli/terminal.ts";
import { systemClock } from "../../../src/host/clock.ts";
import { Connections } from "../../../src/store/client/connections.ts";
import { KvError } from "../../../src/store/state/kv.ts";
import { startCluster } from "../../support/agents.ts";
import { call } from "./fake-terminal.ts";

function explained(error: KvError): string[] {
  const lines: string[] = [];
  explain(error, { complain: (line: string) => void lines.push(line) } as Terminal);
  return lines;
}

test("a client certificate is missing", async (t) => {
  const flags = { "auto-tls": "true", "client-cert-auth": "true" };
  const cluster = await startCluster(1, flags, { client: "https" });
  t.teardown(() => cluster.close());
  const [agent] = cluster.agents;
  t.match(agent!.said.join("\n"), "set --trusted-ca-file to use your own CA", "said at the start");

  const endpoint = `https://${agent!.endpoint}`;
  const authority = join(agent!.dataDir, "fixtures", "client", "cert.pem");
  const status = await call(`status --endpoint ${endpoint} --cacert ${authority}`);
  t.match(status, {
    code: 1,
    err: /the server may require a client certificate; pass --cert and --key, and check that they are not expired or revoked\n$/,
  });

  for (const command of ["status", "member list"]) {
    const { err } = await call(`${command} --endpoint ${endpoint}`);
    t.match(err, /certificate is .*--cacert\n$/, command);
    t.notMatch(err, "start the agent", "it runs");
  }

  const tls = () => ({ ca: readFileSync(authority) });
  const connections = new Connections({ endpoints: [endpoint], tls }, { clock: systemClock, logger: silent });
  t.teardown(() => connections.close());
  const error = await connections.get().then(
    () => new KvError("kv.unknown", "was let in"),
    (refusal: KvError) => refusal,
  );
  t.match(explained(error)[0], /^warning: .*it may require a client certificate; pass --cert and --key$/);
});

test("a call that was given up says why, not that it was", async (t) => {
  const cause = new KvError("kv.canceled", "canceled");
  const late = new KvError("kv.timeout", "timed out waiting for the server to respond", { cause });
  t.equal(explained(late)[0], "warning: timed out waiting for the server to respond");
});
