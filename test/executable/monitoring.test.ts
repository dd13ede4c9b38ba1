/** `agent top`, `agent alert` and the problems in `agent status`, on a server and a worker of a secured cluster. */
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "tap";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { until } from "../support/until.ts";

test("usage, problems and alerts", { skip: notBuilt, timeout: 300_000 }, async (t) => {
  const { agent, must, enter, run, server } = await initializedCluster(t);
  const received = [];
  const receiver = createServer(async (request, response) => {
    received.push(await text(request));
    response.writeHead(request.url.startsWith("/gone") ? 410 : 200).end(request.url);
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => receiver.close());
  const origin = `http://127.0.0.1:${receiver.address().port}`;

  t.match(await must(`alert add ${origin}/secret-token --format slack`), /^Added alert slack /);
  await must(`alert add ${origin}/gone/secret-token --name old`);
  t.match(await agent("alert test"), {
    code: 1,
    stdout: "Sent a test message to slack\n",
    stderr: "agent: failed to send to old: status 410: check the URL and the format\n",
  });
  t.match(received.join(), '{"text":"Argosy: test message');
  const list = await must("alert list");
  t.match(list, /^old +json +http:\S+\/\.\.\. .* status 410/m);
  t.equal(await must("alert remove old"), "Removed alert old");
  t.match(await agent(`alert remove ${origin}/secret-token`), { code: 2 });
  t.notMatch(
    list + server.log,
    /secret-token/,
    "neither the list nor the log and its audit entries show a URL",
  );

  await enter("w1", 2, await must("token create --role worker"));
  const worker = await run("w1");
  await until("the worker is up", async () => /^w1 .* up /m.test(await must("status")));
  t.match(JSON.parse(await must("top -o json")), {
    hosts: [{ name: "s1" }, { name: "w1" }],
    unreachable: { length: 0 },
  });
  await worker.stop();
  t.match(await agent("top"), {
    code: 0,
    stdout: /^HOST +REPLICAS +CPUS +MEMORY .*\ns1 +0 +[\d.]+\/\d+ \(\d+%\) +[\d.]+[MG]\/.*\n\nno services\n$/,
    stderr: /^warning: no figures from w1: cannot reach /,
  });
  t.match(await agent("top replicas web"), { code: 1, stderr: /there is no service named web/ });
  t.match(await agent("top web"), { code: 2, stderr: /agent top replicas web/ });

  const { clusterProblems } = await until("the worker is down", async () => {
    const status = JSON.parse(await must("status -o json"));
    return status.clusterProblems?.some(({ kind }) => kind === "host-lost") && status;
  });
  t.match(clusterProblems[0], { id: "host:w1", severity: "critical" });
  t.match(await agent("status --check-all"), {
    code: 1,
    stdout: /^problem: host w1 is down; start w1 again/m,
  });
});
