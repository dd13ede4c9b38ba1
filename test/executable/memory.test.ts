/** The built agent under the smallest memory limit: 21 MiB for clients, 32 MiB for the key index, 53 MiB for one response. */
import { once } from "node:events";
import { connect as connectHttp2, constants } from "node:http2";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "tap";
import { BuiltAgent, base64, notBuilt } from "../support/built-agent.ts";
import { until } from "../support/until.ts";

test("an agent with a small memory limit", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start({ "memory-limit": "256M" });
  const put = (key: string, value = "") => agent.v3("kv/put", { key: base64(key), value: base64(value) });
  const metric = async (name: string): Promise<number> => {
    const lines = (await (await fetch(`http://${agent.endpoint}/metrics`)).text()).split("\n");
    return Number(lines.find((line) => line.startsWith(`argosy_memory_${name} `))?.split(" ")[1]);
  };
  t.match(
    (await agent.shell("agent status")).stdout,
    /memory limit 256 MiB \(flag\), clients \d+ MiB of 21 MiB/,
  );

  await t.test("a write whose response cannot fit is rejected before it is applied", async (t) => {
    await put("large", "x".repeat(1_000_000));
    const reads = Array.from({ length: 100 }, () => ({ request_range: { key: base64("large") } }));
    const write = { request_put: { key: base64("written") } };
    await t.rejects(
      agent.v3("kv/txn", { success: [write, ...reads] }),
      /429.*not enough memory for the response/,
    );
    t.notOk((await agent.v3("kv/range", { key: base64("written") })).kvs);
    const { responses } = await agent.v3("kv/txn", { success: reads.slice(0, 15) });
    t.equal(responses.length, 15, "one response may be larger than the clients' share");
  });

  await t.test("unfinished headers are dropped, and other clients are served", async (t) => {
    const sockets = [];
    for (let i = 0; i < 100; i++) {
      const socket = connect(Number(agent.endpoint.split(":")[1]), "127.0.0.1").on("error", () => {});
      await once(socket, "connect");
      socket.write(`GET /version HTTP/1.1\r\nX: ${"a".repeat(300_000)}`);
      sockets.push(socket.resume());
    }
    await until("a connection is dropped", () => agent.log.includes("memory budget exceeded"));
    t.ok(await put("small"));
    for (const socket of sockets) socket.destroy();
    await until(
      "the memory is given back",
      async () => (await metric('used_bytes{kind="requests"}')) < 20_000,
    );
  });

  await t.test("unfinished gRPC messages are reset with the code for RESOURCE_EXHAUSTED", async (t) => {
    const session = connectHttp2(`http://${agent.endpoint}`, { maxSessionMemory: 100 }).on("error", () => {});
    t.teardown(() => session.destroy());
    const unfinished = Buffer.alloc(900_000);
    unfinished.writeUInt32BE(1_000_000, 1);
    const headers = {
      ":method": "POST",
      ":path": "/etcdserverpb.KV/Put",
      "content-type": "application/grpc",
    };
    const streams = Array.from({ length: 40 }, () => session.request(headers).on("error", () => {}));
    for (const stream of streams) stream.write(unfinished);
    await until("the connection is closed", () => streams[0]!.destroyed);
    t.equal(streams[0]!.rstCode, constants.NGHTTP2_ENHANCE_YOUR_CALM);
  });

  await t.test("a deep pipeline is answered completely", async (t) => {
    const socket = connect(Number(agent.endpoint.split(":")[1]), "127.0.0.1");
    const request = `GET /version HTTP/1.1\r\nHost: x\r\nX: ${"a".repeat(1000)}\r\n`;
    socket.write(`${`${request}\r\n`.repeat(499)}${request}Connection: close\r\n\r\n`);
    t.equal((await text(socket)).split("HTTP/1.1 200").length - 1, 500);
  });

  await t.test("a full key index rejects puts until keys are deleted and compacted", async (t) => {
    for (let i = 0; i < 34; i++) await put(`long/${i}/`.padEnd(1_000_000, "k"));
    await t.rejects(put("more"), /429.*the key index has reached its share/);
    t.equal(await metric('rejections_total{reason="index"}'), 1);
    t.ok(await put("compact_rev_key"));
    const { header } = await agent.v3("kv/deleterange", { key: base64("long/"), range_end: base64("long0") });
    await put("compact_rev_key");
    await agent.v3("kv/compaction", { revision: Number(header.revision) + 1, physical: true });
    t.ok(await put("more"));
  });
});
