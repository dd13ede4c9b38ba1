/** The machine commands against a fake fleet API: what they change, and what they say. */
import { test } from "tap";
import { FakeFleet } from "./fake-fleet.ts";
import { call } from "./fake-terminal.ts";
import { scripted } from "./scripted.ts";

const id = "0123456789abcdef0123456789abcdef";

test("metadata and draining are changes of one kind", async (t) => {
  await using fleet = await FakeFleet.start();
  const machine = (line: string) => call(`machine ${line}`, { AGENT_ENDPOINT: fleet.endpoint });
  const last = (): unknown => JSON.parse(fleet.changes.at(-1)!.replace("PATCH machines ", ""));

  t.same(await machine("drain 01"), {
    code: 0,
    out: "Machine h1 is draining: it accepts no new units, and its units move if they fit elsewhere\n",
    err: "",
  });
  const path = `/${id}/metadata/argosy.draining`;
  t.same(last(), [{ op: "add", path, value: { value: "true" } }]);
  t.match(await machine("undrain 01"), { code: 0, out: "accepts units again" });
  t.match(last(), [{ op: "remove", path }]);

  t.same(await machine("metadata 01 disk=hdd zone="), { code: 0, out: `${id} disk=hdd\n`, err: "" });
  t.match(last(), [
    { op: "add", path: `/${id}/metadata/disk`, value: { value: "hdd" } },
    { op: "remove", path: `/${id}/metadata/zone` },
  ]);
  const changes = fleet.changes.length;
  t.match(await machine("metadata 01 disk"), { code: 2, err: /invalid metadata "disk": use KEY=VALUE/ });
  t.match(await machine("drain ff"), { code: 1, err: /machine "ff" not found/ });
  t.equal(fleet.changes.length, changes, "what was wrong has changed nothing");
});

test("a machine goes by its name and its address, unless another fits, too", async (t) => {
  await using fleet = await FakeFleet.start();
  const machine = (line: string) => call(`machine ${line}`, { AGENT_ENDPOINT: fleet.endpoint });
  fleet.named.push({ id: "ffff", name: "01", ip: "10.0.0.2" });
  t.match(await machine("drain 01"), { code: 1, err: /it matches 2 machines/ });
  t.match(await machine("drain h"), { code: 1, err: /machine "h" not found/ });
  t.same(fleet.changes, []);
  t.match(await machine("drain h1 -o json"), { code: 0, out: id });
  t.match(await machine("drain H1 -o json"), { code: 0, out: id }, "case is ignored, as in DNS");
  fleet.named.push({ id: "eeee", name: "H1", ip: "10.0.0.3" });
  t.match(await machine("drain h1 -o json"), { code: 0, out: id }, "unless it tells two hosts apart");
  t.match(await machine("metadata 10.0.0.1 disk=hdd -o json"), { code: 0, out: id });
});

test("a host that does not report goes by its name too, unless one that reports has that name", async (t) => {
  const status = {
    machines: [{ id, name: "h1", ip: "10.0.0.1" }],
    hosts: [
      { machineId: "aaaa", name: "h1", address: "10.0.0.9", state: "down" },
      { machineId: "cccc", name: "01", address: "10.0.0.8", state: "down" },
      { machineId: "bbbb", name: "late", address: "10.0.0.1", state: "unknown" },
    ],
  };
  const agent = await scripted(t, {
    "/machines": [[200, { machines: [{ id }] }]],
    "/units": [[200, { units: [] }]],
    "/status": [[200, status]],
  });
  t.match(await agent("machine drain late h1"), { code: 0, out: "Machine late is draining" });
  t.match(agent.changes, ["/bbbb/metadata/argosy.draining", `/${id}/metadata/argosy.draining`]);
  t.match(await agent("machine drain 10.0.0.1 -o json"), { code: 0, out: id });
  t.match(await agent("machine drain 01"), { code: 1, err: "ambiguous" });
  t.match(await agent("machine forget h1"), { code: 1, err: "ambiguous" });
});
