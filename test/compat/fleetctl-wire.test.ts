/**
 * What fleetctl 1.0 sends for each command, and when (fleet.md 2.3, 2.4), replayed against an agent: requests, their order, the encoding of names,
 * and polls that come 250 ms after a change and every 250 ms from then on. The original itself is the judge in test/clients.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Test, test } from "tap";
import { type FleetWorld, startFleetWorld } from "../support/fleet-world.ts";
import { until } from "../support/until.ts";
import { call } from "../unit/cli/fake-terminal.ts";

interface Unit {
  readonly name?: string;
  readonly currentState?: string;
  readonly desiredState?: string;
  readonly machineID?: string;
}

interface UnitState {
  readonly systemdLoadState?: string;
  readonly systemdActiveState?: string;
}

const pollMs = 250;
/** From `launched` to `active` fleetctl waits one window only (fleet.md 2.3). Counted in polls, so a busy machine stretches it. */
const activeWindowMs = 2_000;

class Wire {
  readonly #t: Test;
  readonly #world: FleetWorld;

  constructor(t: Test, world: FleetWorld) {
    this.#t = t;
    this.#world = world;
  }

  async send<Body>(expected: number, method: string, path: string, body?: object): Promise<Body> {
    const answer = await fetch(`${this.#world.url}/fleet/v1/${path}?alt=json`, {
      method,
      headers: {
        "user-agent": "google-api-go-client/0.5",
        "accept-encoding": "gzip",
        ...(body === undefined ? {} : { "content-type": "application/json" }),
      },
      ...(body === undefined ? {} : { body: `${JSON.stringify(body)}\n` }),
    });
    const text = await answer.text();
    this.#t.equal(answer.status, expected, `${method} ${path} ${text.slice(0, 80)}`);
    return (text === "" ? undefined : JSON.parse(text)) as Body;
  }

  /** Looks as fleetctl does, and says how often. */
  async poll<Body>(path: string, holds: (body: Body) => boolean, withinMs = 120_000): Promise<number> {
    for (let polls = 1; polls * pollMs <= withinMs; polls++) {
      await pause(pollMs);
      if (holds(await this.send<Body>(200, "GET", path))) return polls;
    }
    throw new Error(`${path} did not get there within ${withinMs} ms`);
  }

  want(path: string, name: string, desiredState: string): Promise<void> {
    return this.send(204, "PUT", path, { name, desiredState });
  }
}

const is =
  (state: string) =>
  (unit: Unit): boolean =>
    unit.currentState === state;
const isActive = (state: UnitState): boolean =>
  state.systemdLoadState === "loaded" && state.systemdActiveState === "active";

const options = [
  { section: "Service", name: "ExecStart" },
  { section: "Service", name: "ExecStart", value: "/bin/sleep 100" },
];

test("start, restart, stop, unload and destroy, request by request", async (t) => {
  const world = await startFleetWorld(2);
  t.teardown(() => world.close());
  const wire = new Wire(t, world);
  const name = "hello@1.service";
  const path = "units/hello%401.service";
  const runs = () => world.machines.filter(({ host }) => host.running(name)).length;

  await wire.send(404, "GET", path);
  await wire.send(404, "GET", "units/hello%40.service");
  await wire.send(201, "PUT", path, { name, options });
  t.equal(await wire.poll(path, is("inactive")), 1, "a new unit is inactive at once");
  await wire.send(200, "GET", path);
  await wire.want(path, name, "launched");
  await wire.poll(path, is("launched"));
  await wire.send(200, "GET", "machines");
  await wire.poll("state/hello%401.service", isActive, activeWindowMs);
  t.equal(runs(), 1);

  const { host } = world.machines.find((machine) => machine.host.running(name))!;
  const starts = host.units.get(name)!.starts;
  await wire.send(200, "GET", "units");
  await wire.send(200, "GET", path);
  let restarts = 0;
  // It is shown for a moment only, which a busy machine can miss.
  await until("restart sees the state that it has just left", async () => {
    restarts++;
    await wire.want(path, name, "loaded");
    await pause(pollMs);
    const isSeen = is("launched")(await wire.send(200, "GET", path));
    await wire.want(path, name, "launched");
    await wire.poll(path, is("launched"));
    await wire.poll("state/hello%401.service", isActive, activeWindowMs);
    return isSeen;
  });
  t.equal(host.units.get(name)!.starts, starts + restarts, "one more start");
  t.equal(host.stops.get(name), restarts, "after one stop");

  await wire.send(200, "GET", "units");
  await wire.want(path, name, "loaded");
  await wire.poll(path, is("loaded"));
  t.equal(runs(), 0);

  await wire.send(200, "GET", "units");
  await wire.want(path, name, "inactive");
  await wire.poll(path, is("inactive"));

  await wire.send(200, "GET", "units");
  await wire.send(204, "DELETE", path);
  await wire.send(404, "DELETE", path);
  t.same(await wire.send(200, "GET", "state/hello%401.service"), {}, "a 404 makes fleetctl crash");
});

test("a machine's metadata, set while it runs, counts for units", async (t) => {
  const world = await startFleetWorld(2);
  t.teardown(() => world.close());
  const agent = (...words: string[]) => call(words, { AGENT_ENDPOINT: world.url });
  const id = world.machines[1]!.id;
  t.match(await agent("machine", "metadata", "2222", "disk=ssd", "number="), {
    code: 0,
    out: `${id} disk=ssd\n`,
  });
  const wire = new Wire(t, world);
  const wanted = [...options, { section: "X-Fleet", name: "MachineMetadata", value: "disk=ssd" }];
  await wire.send(201, "PUT", "units/a.service", {
    name: "a.service",
    options: wanted,
    desiredState: "launched",
  });
  await wire.poll("units/a.service", is("launched"));
  t.ok(world.machines[1]!.host.running("a.service"));
  t.match(await agent("machine", "metadata", "2222", "disk"), {
    code: 2,
    err: /invalid metadata "disk": use KEY=VALUE/,
  });
  t.match(await agent("unit", "explain", "a"), { code: 0, out: /assigned$/m });
  t.match(await agent("unit", "default-lost"), { code: 0, out: "run\n" });
  t.match(await agent("unit", "default-lost", "stop"), { code: 0, out: "stop\n" });
  t.match(await agent("unit", "default-lost", "never"), { code: 2, err: /not one of run, stop, wait/ });
});
