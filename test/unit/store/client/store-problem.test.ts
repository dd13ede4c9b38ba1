/** A worker that cannot use its store names the cause and the flags. */
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { StatusGatherer } from "../../../../src/cluster/status/gatherer.ts";
import { systemClock as clock } from "../../../../src/host/clock.ts";
import { Connections } from "../../../../src/store/client/connections.ts";
import { RemoteAuthority } from "../../../../src/store/server/auth/remote-authority.ts";
import { StorePass } from "../../../../src/store/server/auth/store-pass.ts";
import { RemoteLeaderLocator } from "../../../../src/units/shell/leader-locator.ts";
import { startCluster } from "../../../support/agents.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";

test("locked out by auth", async (t) => {
  const kv = new MemoryKv();
  const advice = /authentication is enabled.*--servers-cert-file/;
  const gatherer = new StatusGatherer(
    { name: "w", role: "worker" },
    { kv, server: null, units: () => null, network: () => null },
  );
  kv.fail({ code: "auth.user-empty", method: "memberList" });
  await t.rejects(gatherer.status(new AbortController().signal), advice);
  const warnings: object[] = [];
  const logger = { ...silent, warn: (fields: object) => void warnings.push(fields) };
  kv.fail({ code: "auth.user-empty", method: "leaseGrant" });
  await new StorePass({ machineId: "w" }, { kv, clock, logger }).renew();
  kv.fail({ code: "auth.user-empty", method: "memberList" });
  await new RemoteLeaderLocator({ kv, clock, logger }).leader();
  t.equal(warnings.length, 2);
  t.match(warnings, [{ problem: advice }, { problem: advice }]);
});

test("given a peer port", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const options = { endpoints: [cluster.agents[0]!.peerUrl], connectTimeoutMs: 120_000 };
  const error = await new Connections(options, { clock, logger: silent })
    .get()
    .catch((cause: unknown) => cause);
  const fail = () => Promise.reject(error);
  const guard = new RemoteAuthority({ kv: { range: fail }, admin: { call: fail }, clock });
  t.match(await guard.judge({ type: "root" }, undefined), {
    status: 503,
    problem: /--servers .* not peer URLs/,
  });
});
