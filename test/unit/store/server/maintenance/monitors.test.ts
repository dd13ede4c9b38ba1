/** Monitoring on addresses of its own (agent/ops.ts). */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "tap";
import { MetricsOfAgent } from "../../../../../src/agent/metrics.ts";
import { openMonitors, opsOf } from "../../../../../src/agent/ops.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { Scope } from "../../../../../src/base/scope.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import type { KvClient } from "../../../../../src/store/state/kv.ts";
import { freePorts } from "../../../../support/ports.ts";
import { until } from "../../../../support/until.ts";

test("connections are bounded, and come back", async (t) => {
  const [port] = (await freePorts(1)) as [number];
  const scope = new Scope();
  const ops = opsOf({
    kv: {} as KvClient,
    server: null,
    metrics: new MetricsOfAgent({ scope, clock }),
    clock,
  });
  const listen = [{ host: "127.0.0.1", port, flag: "listen-metrics-urls" }];
  const close = await openMonitors(listen, { ...ops, tls: null, logger: silent });
  t.teardown(async () => {
    await close();
    await scope.close();
  });
  let closed = 0;
  const open = async (): Promise<Socket> => {
    const socket = connect(port, "127.0.0.1").on("error", () => {});
    socket.resume().on("close", () => closed++);
    await once(socket, "connect");
    return socket;
  };
  const idle = await Promise.all(Array.from({ length: 100 }, open));
  const further = await open();
  if (!further.closed) await once(further, "close");
  t.equal(closed, 1, "it alone, not all those that say nothing for too long");
  for (const socket of idle) socket.destroy();
  await until("there is room again", () =>
    fetch(`http://127.0.0.1:${port}/metrics`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
});
