/** Workers reject the certificate of a removed server. */
import { once } from "node:events";
import { createServer } from "node:https";
import { join } from "node:path";
import { connect } from "node:tls";
import { test } from "tap";
import { silent } from "../../src/base/ports.ts";
import { callHost } from "../../src/cluster/trust/host/call.ts";
import { HostFiles } from "../../src/cluster/trust/host/host-files.ts";
import { RevokedServers } from "../../src/cluster/trust/shell/revoked-servers.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { until } from "../support/until.ts";

test("a removed server and the workers", { skip: notBuilt, timeout: 120_000 }, async (t) => {
  const { must, enter, run, call, read, address, directory, server } = await initializedCluster(t);
  const token = await must("token create --role worker");
  await Promise.all([enter("up", 2, token), enter("down", 3, token)]);
  const { tls: removed } = await enter("s2", 4, await must("token create --role server"));
  const current = { cert: read("s1/tls/host.pem"), key: read("s1/tls/host.pem") };
  const up = await run("up");
  const statusOf = (response) =>
    response.then(
      ({ status }) => status,
      () => "closed",
    );
  // The bad query gets status 400 once the caller has been admitted.
  const logs = (worker: number, tls) => statusOf(call(worker, tls, "GET", "/host-logs/a.service?lines=x"));
  const announce = (worker: number, tls) => statusOf(call(worker, tls, "POST", "/announce", { servers: [] }));
  t.strictSame([await logs(2, removed), await announce(2, removed)], [400, 200]);

  const socket = connect({ host: address(2), port: 2379, rejectUnauthorized: false, ...removed });
  socket.on("error", () => {}).write("GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n");
  await once(socket, "data");
  await must("machine remove s2");
  await until("the worker closes the open connection", () => socket.destroyed);
  t.strictSame(
    [await logs(2, removed), await announce(2, removed), await logs(2, current)],
    ["closed", "closed", 400],
  );

  const files = new HostFiles(join(directory, "up"));
  await until("the worker has saved the list", () => files.revokedServers().length === 1);
  const impostor = createServer(removed, (_request, response) => response.end("{}"));
  await once(impostor.listen(0, address(4)), "listening");
  t.teardown(() => impostor.close());
  const dial = (tls) =>
    callHost(`https://${address(4)}:${impostor.address().port}`, {
      method: "GET",
      path: "/",
      tls,
      timeoutMs: 10_000,
    });
  await t.resolves(dial(files.dialing(silent)));
  await t.rejects(dial(new RevokedServers(files).dialing(files.dialing(silent))), /host:s2 has been revoked/);

  await Promise.all([up.stop(), server.stop()]);
  await Promise.all([run("up"), run("down")]);
  t.strictSame(
    [await announce(2, removed), await announce(2, current)],
    ["closed", 200],
    "after a restart without a leader",
  );
  t.equal(await logs(3, removed), 403, "a worker that was down serves no logs before it has checked in");
  await run("s1");
  await until("that worker serves logs", async () => (await logs(3, current)) === 400);
  t.equal(await logs(3, removed), "closed");
});
