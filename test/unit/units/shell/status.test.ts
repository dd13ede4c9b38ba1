import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import type { AgentConfig } from "../../../../src/agent/config/config.ts";
import { openRuntime } from "../../../../src/apps/replicas/runtime/open.ts";
import { silent } from "../../../../src/base/ports.ts";
import { Scope } from "../../../../src/base/scope.ts";
import { writeUnit } from "../../../../src/units/core/registry-writes.ts";
import { hashOfUnitText } from "../../../../src/units/core/unit-file.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { noPass } from "../../../support/no-pass.ts";
import { rest, VirtualClock } from "../../../support/virtual-clock.ts";

test("the status shows units also while no engine is known", async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "argosy-status-"));
  const scope = new Scope();
  t.teardown(async () => {
    await scope.close();
    rmSync(dataDir, { recursive: true });
  });
  const kv = new MemoryKv();
  const config = {
    store: { type: "member" },
    units: "off",
    name: "h1",
    metadata: {},
    agentTtlMs: 30_000,
    advertiseClientUrls: ["http://127.0.0.1:2379"],
    network: { publicIps: { ipv4: null } },
    dataDir,
  } as unknown as AgentConfig;
  const leader = { leader: async () => null };
  const clock = new VirtualClock();
  const modules = {
    kv,
    leader,
    leaderPass: noPass,
    tls: () => ({}),
    scope,
    clock,
    logger: silent,
    serve() {},
    onOverlay() {},
  };
  const { units, runtime } = await openRuntime({ ...modules, config, machineId: "m1" });
  await units.start();
  const text = "[Service]\nExecStart=/bin/true\n";
  await kv.txn(writeUnit("a.service", { hash: hashOfUnitText(text), text }, "launched", null));
  await rest(10);
  const status = runtime.status();
  await clock.pass(2_100, 50);
  t.match(await status, { machines: [], units: [{ name: "a.service", desired: "launched" }] });
});
