import { test } from "tap";
import {
  hasServerSocket,
  listenersIn,
  probedPorts,
} from "../../../../../src/apps/replicas/driver/core/route-ports.ts";
import { checkedPortsOf } from "../../../../../src/apps/spec/model/route-check.ts";

const route = (port: number, path = "/") => ({ host: "shop.example.com", path, port });

test("listeners are read from the kernel's tables", async (t) => {
  const table = `  sl  local_address rem_address   st
   0: 00000000:0BB8 00000000:0000 0A
   1: 0100007F:1F90 00000000:0000 0A
   2: 0200050A:0050 0100050A:9C40 01
   0: 00000000000000000000000000000000:0BB8 00000000000000000000000000000000:0000 0A
   1: 00000000000000000000000001000000:0051 00000000000000000000000000000000:0000 0A
   2: 0000000000000000FFFF00000100007F:0052 00000000000000000000000000000000:0000 0A`;
  t.same(listenersIn(table), ["127.0.0.1:8080", "127.0.0.1:82", "3000", "[::1]:81"]);
  t.same(listenersIn(table, [8080]), ["127.0.0.1:8080"]);
});

test("an unchanged route of an earlier release is not checked", async (t) => {
  const stable = { version: 1, spec: { routes: [route(80), route(81, "/old")] } };
  const routes = [...stable.spec.routes, route(82, "/new")];
  t.same(checkedPortsOf(routes, stable), [82]);
  t.same(checkedPortsOf(routes, { ...stable, checkedPorts: [80, 90] }), [82, 80]);
});

test("a host probes only the replicas of a rollout's target", async (t) => {
  const ports = (phase: string, target: object, version: number) => {
    const stored = {
      "state/web": { rollout: { phase }, stable: { version: 1 }, target: { version: 2 } },
      "versions/web/1": { version: 1, spec: { routes: [route(80)] } },
      "versions/web/2": {
        version: 2,
        checkedPorts: [80, 81],
        spec: { routes: [route(80), route(81, "/a")] },
        ...target,
      },
    };
    const records = new Map(
      Object.entries(stored).map(([key, value]) => [key, { value: JSON.stringify(value) }]),
    );
    return probedPorts({ records }, "web", version);
  };
  t.same(ports("rolling", {}, 2), [80, 81]);
  t.same(ports("rolling", { unitsOf: 1 }, 1), [81], "shared units");
  t.same(ports("rolling", {}, 1), [], "an old replica");
  t.same(ports("deployed", {}, 2), []);
  t.same(ports("rolling", { spec: { pod: "vpn" } }, 2), [], "a pod");
});

test("the sockets that make a replica a server", async (t) => {
  const cases = [
    ["tcp", "00000000:1F90", "0A", true],
    ["tcp", "0100007F:1F90", "0A", false],
    ["tcp", "0200000A:9C40", "01", false],
    ["udp", "00000000:1FBD", "07", true],
    ["udp", "00000000:9C40", "07", false],
  ];
  for (const [protocol, local, state, expected] of cases) {
    const tables = { tcp: "", udp: "", [protocol]: `  0: ${local} 00000000:0000 ${state} 0\n` };
    t.equal(hasServerSocket(tables), expected, `${protocol} ${local} ${state}`);
  }
});
