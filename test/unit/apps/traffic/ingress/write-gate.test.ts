import { test } from "tap";
import { bypassedProjects, parseGateLine } from "../../../../../src/apps/traffic/ingress/core/gate.ts";
import {
  type SavedGate,
  WriteGate,
  waitersMax,
} from "../../../../../src/apps/traffic/ingress/shell/write-gate.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { ServiceError } from "../../../../../src/cluster/records/core/service-error.ts";
import { HandClock } from "../../../../support/hand-clock.ts";
import { FakePrimaries, FakeView } from "./gate-world.ts";

/** One host, whose agent can be restarted. */
class Host {
  readonly clock = new HandClock();
  readonly primaries = new FakePrimaries();
  readonly calls = this.primaries.calls;
  readonly outcomes: string[] = [];
  proxyUpdate: Promise<void> = Promise.resolve();
  saved: SavedGate | null = null;
  view!: FakeView;
  gate!: WriteGate;

  static async withStandby(standby = {}): Promise<Host> {
    const host = new Host();
    host.restart();
    host.view.setStandby(standby);
    await host.clock.advance(1000);
    return host;
  }

  restart(): void {
    const { clock } = this;
    this.gate?.close();
    this.view = new FakeView();
    const gate = new WriteGate(this.saved && JSON.parse(JSON.stringify(this.saved)), {
      clock,
      registry: this.view.registry,
      confirmWrites: this.primaries.confirmWrites,
      uptimeMs: () => clock.now() + 60_000,
      proxyUpdated: () => this.proxyUpdate,
      save: (saved) => {
        this.saved = saved;
      },
      observe: (_project, outcome) => this.outcomes.push(outcome),
      logger: silent,
    });
    this.view.onChange(({ records }) => gate.registryChanged(records));
    this.gate = gate;
  }

  write({ passedAt = this.clock.wallMs(), project = "shop", isUpgrade = false } = {}): Promise<boolean> {
    return this.gate.confirm({ project, passedAt, isUpgrade, waitMs: 30_000 }, new AbortController().signal);
  }
}

test("a response waits for a call that starts after it, and not for the end of a running one", async (t) => {
  const host = await Host.withStandby();
  const writes = [host.write(), host.write(), host.write({ isUpgrade: true })];
  await host.clock.advance(1);
  t.match(host.calls, [{ isBypass: false }, { isBypass: true }]);
  host.calls[0]!.resolve();
  await host.clock.advance(0);
  t.same(host.outcomes, ["confirmed"]);
  host.calls[1]!.resolve();
  t.same(await Promise.all(writes), [true, true, true]);
  t.equal(host.calls.length, 2);
});

test("it retries, and follows a planned move", async (t) => {
  const host = await Host.withStandby();
  const write = host.write();
  host.calls[0]!.reject(new ServiceError("services.unavailable", "try again"));
  await host.clock.advance(0);
  await host.clock.advance(100);
  host.view.setStandby({ primary: "h2", subvolume: 2 });
  t.ok(host.calls[1]!.signal.aborted);
  await host.clock.advance(0);
  await host.clock.advance(100);
  t.match(host.calls[2], { primary: "h2", subvolume: 2 });
  host.calls[2]!.resolve();
  t.ok(await write);
});

test("no write that was passed on before the proxy knew of a failover is confirmed", async (t) => {
  const host = await Host.withStandby();
  const update = Promise.withResolvers<void>();
  host.proxyUpdate = update.promise;
  host.primaries.confirmsAtOnce = true;
  host.view.setStandby({ primary: "h2", failoverTime: 5 });
  await host.clock.advance(100);
  const passedAt = host.clock.wallMs();
  t.notOk(await host.write());
  update.resolve();
  await host.clock.advance(0);
  await host.clock.advance(100);
  t.same([await host.write({ passedAt }), await host.write()], [false, true]);

  host.restart();
  t.same([await host.write({ passedAt }), await host.write()], [false, true], "without the registry");
  host.view.setStandby({ primary: "h2", failoverTime: 5 });
  t.ok(await host.write({ passedAt: passedAt + 50 }), "the same failover does not count again");

  host.saved = null;
  host.restart();
  host.view.setStandby({ primary: "h2", failoverTime: 5 });
  await host.clock.advance(0);
  t.notOk(
    await host.write({ passedAt: passedAt + 50 }),
    "unless the host does not know when it learned of it",
  );
});

test("a project without pooled data needs no call, which only the registry can show", async (t) => {
  const host = await Host.withStandby({ isPooled: false });
  t.same([await host.write(), await host.write({ project: "wiki" })], [true, true]);
  host.restart();
  const write = host.write({ project: "wiki" });
  await host.clock.advance(30_000);
  t.same([await write, host.outcomes.at(-1), host.calls], [false, "timeout", []]);
});

test("waits are limited in number and time", async (t) => {
  const host = await Host.withStandby();
  const writes = Array.from({ length: waitersMax.perProject }, () => host.write());
  t.same([await host.write(), host.outcomes], [false, ["overload"]]);
  await host.clock.advance(1);
  for (const call of host.calls) call.resolve();
  t.notOk((await Promise.all(writes)).includes(false));
  const late = host.write();
  await host.clock.advance(30_001);
  t.same([await late, host.outcomes.at(-1)], [false, "timeout"]);
  t.equal(host.clock.pending, 0);
});

test("a proxy that cannot hold responses renews a bypass, also after a restart", async (t) => {
  const host = await Host.withStandby();
  host.primaries.confirmsAtOnce = true;
  host.gate.setBypassed(["shop"]);
  await host.clock.advance(0);
  await host.clock.advance(20_000);
  t.same(
    host.calls.splice(0).map(({ isBypass }) => isBypass),
    [true, true, true],
  );
  host.restart();
  t.equal(host.calls.splice(0).length, 1);
  host.gate.setBypassed([]);
  await host.clock.advance(60_000);
  t.same(host.calls, []);

  const routes = [{ service: "web.shop", route: { host: "a.test", path: "/", gate: "shop" }, targets: [] }];
  const status = { program: "haproxy", problem: null, routeProblems: new Map(), pendingRoutes: ["a.test"] };
  t.same(bypassedProjects(routes, status), []);
  t.same(bypassedProjects(routes, { ...status, lacksGate: true }), ["shop"]);
  t.same(bypassedProjects(routes, { ...status, problem: "failed to reload" }), ["shop"]);
});

test("lines of another form are rejected", async (t) => {
  t.match(parseGateLine("write shop 1800000000000 99999\n"), { project: "shop", waitMs: 30_000 });
  for (const line of ["\n", "write shop -1 1\n", "write ../x 1 1\n", "open shop 1\n", "open a\nopen b\n"])
    t.equal(parseGateLine(line), null, line);
});
