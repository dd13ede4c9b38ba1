/**
 * Units on three hosts, from the first start to the last host that shuts down: the same stories whoever runs them, a real systemd or the
 * agent's own supervisor. Every unit leaves marks while it lives (test/lab/copies.ts); after each story these say who was started and
 * stopped, and who ran beside a copy.
 */

import type { Test } from "tap";
import type { AgentStatus } from "../../src/cluster/status/document.ts";
import { installed, serviceOf } from "./agent-service.ts";
import { Cluster, executable } from "./cluster.ts";
import { type Life, livesOf, livingOn, overlaps } from "./copies.ts";
import type { Init } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { Steps } from "./steps.ts";

/** Long enough for an agent to restart on a machine that has other things to do. */
const ttlSeconds = 6;

interface FleetUnit {
  readonly name: string;
  readonly currentState?: string;
  readonly machineID?: string;
}

/** Units by fleet's API, as tools would use it. */
class Units {
  readonly #lab: Lab;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Any host whose agent is there. */
  witness: Host | undefined;

  async ask(method: string, path: string, body: unknown = undefined): Promise<string> {
    const host = this.witness ?? this.#lab.hosts.find(({ on }) => on)!;
    const data =
      body === undefined ? [] : ["-H", "Content-Type: application/json", "-d", JSON.stringify(body)];
    const url = `http://127.0.0.1:2379/fleet/v1/${path}`;
    return host.must(["curl", "-sS", "--fail-with-body", "-m", "60", "-X", method, ...data, url]);
  }

  /** Hands a unit in that beats under its own name, with these lines in [X-Fleet]. */
  async launch(name: string, fleet: readonly string[] = [], service: readonly string[] = []): Promise<void> {
    const lines = [`ExecStart=/usr/local/bin/beat ${name}`, ...service].map((line) => `Service ${line}`);
    const options = [...lines, ...fleet.map((line) => `X-Fleet ${line}`)].map((line) => {
      const [, section, key, value] = /^(\S+) (\w+)=(.*)$/.exec(line)!;
      return { section, name: key, value };
    });
    await this.ask("PUT", `units/${name}.service`, { options, desiredState: "launched" });
  }

  async set(name: string, desiredState: string): Promise<void> {
    await this.ask("PUT", `units/${name}.service`, { desiredState });
  }

  async unit(name: string): Promise<FleetUnit> {
    return JSON.parse(await this.ask("GET", `units/${name}.service`)) as FleetUnit;
  }

  lives(name: string): Life[] {
    return livesOf(name, this.#lab.hosts);
  }

  /** Hosts where the unit runs at this moment, in order. */
  living(name: string): string[] {
    return livingOn(name, this.#lab.hosts);
  }

  /** Waits until the unit lives on as many hosts, and says on which. */
  runs(name: string, count = 1, except: readonly string[] = []): Promise<string[]> {
    const holds = (): string[] | false => {
      const hosts = this.living(name);
      return hosts.length === count && !hosts.some((host) => except.includes(host)) && hosts;
    };
    return until(`${name} lives on ${count} hosts`, holds);
  }
}

/** Holds once `again.service` is behind the fence. */
const isFenced: Record<Init, string> = {
  systemd: "test -f /run/systemd/system/again.service.d/50-argosy-fence.conf",
  reaper: "grep -q /fenced/ /proc/$(pgrep -of 'beat [a]gain')/cgroup",
};

/** Tells all stories on hosts of this kind. */
export async function unitStories(t: Test, init: Init): Promise<void> {
  const lab = await Lab.up(3, { init });
  t.teardown(() => lab.down());
  const cluster = new Cluster(lab, { ttlSeconds });
  t.teardown(() => {
    if (!t.passing()) t.comment(cluster.logs());
  });
  await cluster.start();
  const steps = new Steps();
  const units = new Units(lab);
  const named = (name: string): Host => lab.hosts.find((host) => host.name === name)!;
  const names = ["h1", "h2", "h3"];
  /** What ran throughout a story must have the lives that it had before, and none of them has ended. */
  const undisturbed = async (
    t: Test,
    watched: readonly string[],
    story: () => Promise<void>,
  ): Promise<void> => {
    const factsOf = (name: string) => ({
      lives: units.lives(name).map(({ id }) => id),
      on: units.living(name),
    });
    const before = watched.map(factsOf);
    await story();
    t.strictSame(watched.map(factsOf), before, `no start and no stop of ${watched.join(", ")}`);
  };
  /** How often a machine was silent for longer than the TTL: a busy one may be, and what is said of its units then is no mistake. */
  const losses = (): number =>
    lab.hosts.flatMap((host) => host.read("/var/log/argosy.log").match(/machine is gone/g) ?? []).length;
  const allLive = () =>
    until("all machines are live", async () => {
      const status = await cluster.status(units.witness ?? lab.hosts.find(({ on }) => on)!);
      return status?.machines.filter(({ state }) => state === "live").length === 3;
    });

  steps.setup("each goes where it may: conflicts, global, metadata, templates", async (t) => {
    await allLive();
    await Promise.all([1, 2, 3, 4].map((i) => units.launch(`web@${i}`, ["Conflicts=web@*"])));
    await units.launch("everywhere", ["Global=true"]);
    await units.launch("pinned", ["MachineMetadata=host=h2"]);
    t.strictSame(await units.runs("everywhere", 3), names);
    t.strictSame(await units.runs("pinned"), ["h2"]);
    const webs = () => [1, 2, 3, 4].flatMap((i) => units.living(`web@${i}`));
    await until("three of the four have a host each", () => webs().length === 3);
    t.strictSame(webs().sort(), names);
    await Promise.all([1, 2, 3, 4].map((i) => units.ask("DELETE", `units/web@${i}.service`)));
    await until("they are gone", () => webs().length === 0);
  });

  steps.add("a unit that another replaces moves elsewhere", async (t) => {
    await undisturbed(t, ["everywhere", "pinned"], async () => {
      await units.launch("old", ["Lost=stop"]);
      const [home] = await units.runs("old");
      await units.launch("new", ["Replaces=old.service", `MachineMetadata=host=${home}`]);
      t.strictSame(await units.runs("new"), [home]);
      await units.runs("old", 1, [home!]);
    });
    t.strictSame(overlaps(units.lives("old")), []);
    await Promise.all(["old", "new"].map((name) => units.ask("DELETE", `units/${name}.service`)));
  });

  steps.add("a drained machine gives up what fits elsewhere, and nothing else", async (t) => {
    await undisturbed(t, ["everywhere", "pinned"], async () => {
      await units.launch("mover", ["Lost=stop"]);
      const [home] = await units.runs("mover");
      const { machineId } = named(home!);
      await cluster.agent(lab.host(1), "machine", "drain", machineId);
      await units.runs("mover", 1, [home!]);
      await cluster.agent(lab.host(1), "machine", "undrain", machineId);
    });
    t.strictSame(overlaps(units.lives("mover")), []);
    await units.ask("DELETE", "units/mover.service");
  });

  steps.add("while auth is on, machines are known by more than their word", async (t) => {
    const host = lab.host(1);
    const asRoot = (line: string) => cluster.etcdctl(host, host, `--user root:p ${line}`);
    for (const line of ["user add root:p", "user grant-role root root", "auth enable"])
      await cluster.etcdctl(host, host, line);
    const since = performance.now();
    const machine = { id: "invented", name: "h9", primaryIp: "", metadata: {} };
    const report = { machine, incarnation: "1", revision: 0, ttlMs: 1000, units: [] };
    const url = `http://127.0.0.1:2379/argosy/v1/machines/invented/report`;
    const body = ["-H", "Content-Type: application/json", "-d", JSON.stringify(report)];
    t.match(await host.must(["curl", "-s", ...body, url]), "authentication required");
    await until("all have reported since", async () => {
      const { machines } = JSON.parse(
        await cluster.agent(host, "status", "-o", "json", "--user", "root:p"),
      ) as AgentStatus;
      const elapsed = performance.now() - since;
      return machines.length === 3 && machines.every(({ lastReportMs }) => lastReportMs < elapsed - 100);
    });
    await asRoot("auth disable");
  });

  steps.add("a restart is one stop and one start", async (t) => {
    await units.launch("again", [], ["ExecStop=/bin/sh -c 'echo stopped >>/var/stopped'"]);
    const [host] = await units.runs("again");
    await units.set("again", "loaded");
    await units.set("again", "launched");
    await until(
      "a second life",
      () => units.lives("again").length === 2 && units.living("again").length === 1,
    );
    t.equal(named(host!).read("/var/stopped"), "stopped\n");
    t.strictSame(overlaps(units.lives("again")), []);
    // Only its place before the fence changes, then the unit itself.
    await units.launch("again", ["Lost=stop"], ["ExecStop=/bin/sh -c 'echo stopped >>/var/stopped'"]);
    await until("it is behind the fence", async () => (await named(host!).exec(isFenced[init])).code === 0);
    await units.launch("again", ["Lost=stop"]);
    await until(
      "a third life",
      () => units.lives("again").length === 3 && units.living("again").length === 1,
    );
    t.equal(named(host!).read("/var/stopped"), "stopped\nstopped\n", "one stop for two changes");
    t.strictSame(overlaps(units.lives("again")), []);
    await units.ask("DELETE", "units/again.service");
  });

  steps.add("poison harms only itself", async (t) => {
    const there = "MachineMetadata=host=h1";
    await units.launch("deaf", [there], ["KillSignal=SIGCONT", "TimeoutStopSec=infinity"]);
    await units.launch("broken", [there], ["Restart=always", "ExecStartPre=/bin/false"]);
    await units.runs("deaf");
    await units.ask("DELETE", "units/deaf.service");
    const large = { options: [{ section: "Service", name: "ExecStart", value: "x".repeat(10_000_000) }] };
    const host = lab.host(1);
    host.write("/root/large", JSON.stringify(large));
    const put = ["-X", "PUT", "-H", "Content-Type: application/json", "-d", "@/root/large"];
    const url = "http://127.0.0.1:2379/fleet/v1/units/large.service";
    const status = await host.must(["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", ...put, url]);
    t.match(status, /^4/, "a file of 10 MB is refused");
    await units.launch("good", [there]);
    t.strictSame(await units.runs("good"), ["h1"]);
    t.strictSame(units.living("deaf"), ["h1"], "it has not ended yet");
    await host.must("pkill -KILL -f 'beat [d]eaf'");
    await until(
      "it is unloaded then",
      async () => !(await units.ask("GET", "state")).includes("deaf.service"),
    );
    await Promise.all(["good", "broken"].map((name) => units.ask("DELETE", `units/${name}.service`)));
  });

  steps.add("an agent that restarts, dies or is replaced disturbs no unit", async (t) => {
    await undisturbed(t, ["everywhere", "pinned"], async () => {
      for (const host of lab.hosts) {
        await host.must(`ln -sfn ${executable} ${installed}.new && mv -T ${installed}.new ${installed}`);
        const before = losses();
        await cluster.restartAgent(host);
        units.witness = host;
        const first = await until("it answers", () => units.unit("pinned").catch(() => undefined));
        if (losses() === before) t.equal(first.currentState, "launched", "its first answer is true");
        await cluster.leader();
      }
      units.witness = undefined;
      await cluster.killAgent(lab.host(1));
      await cluster.leader();
      await allLive();
    });
  });

  const cutOff = steps.add(
    "a host that is cut off: what has Lost=stop ends there first, all else goes on",
    async (t) => {
      await units.launch("db", ["Lost=stop"]);
      await units.launch("free", ["MachineOf=db.service"]);
      const [home] = await units.runs("db");
      await units.runs("free");
      const before = losses();
      units.witness = lab.hosts.find(({ name }) => name !== home);
      await undisturbed(t, ["everywhere", "pinned"], async () => {
        await named(home!).cableOff();
        await units.runs("db", 1, [home!]);
        t.ok((await units.runs("free", 2)).includes(home!), "two copies for a time");
        await named(home!).cableOn();
        const [next] = await units.runs("free", 1);
        t.not(next, home, "the host that is back gives up its own");
        await allLive();
      });
      t.strictSame(overlaps(units.lives("db")), [], "never two copies of db");
      if (losses() === before + 1)
        t.strictSame([units.lives("db").length, units.lives("free").length], [2, 2], "one move each");
    },
  );

  steps.add("a host that boots again at once is the same host", { needs: [cutOff] }, async (t) => {
    const [home] = await units.runs("db");
    units.witness = lab.hosts.find(({ name }) => name !== home);
    await named(home!).powerOff();
    await named(home!).boot();
    await cluster.startAgent(named(home!));
    await units.runs("db");
    await units.runs("everywhere", 3);
    await allLive();
    t.notMatch(named(home!).read("/var/log/argosy.log"), "two hosts have the same machine ID");
    t.strictSame(overlaps(units.lives("db")), []);
  });

  steps.add("who leaves hands over first", { needs: [cutOff] }, async (t) => {
    const [home] = await units.runs("db");
    units.witness = lab.hosts.find(({ name }) => name !== home);
    const host = named(home!);
    const started = performance.now();
    t.match(await cluster.agent(host, "leave"), /has handed over its units/);
    t.comment(`left after ${Math.round(performance.now() - started)} ms`);
    await until("nothing lives there", () => {
      return !["db", "free", "everywhere"].some((name) => units.living(name).includes(home!));
    });
    await units.runs("db", 1, [home!]);
    await until("its agent has ended", async () => !(await serviceOf(host).isActive(host)));
    await units.runs("everywhere", 2, [home!]);
    await cluster.startAgent(host);
    await units.runs("everywhere", 3);
  });

  steps.add("a host that shuts down hands over first", { needs: [cutOff] }, async (t) => {
    const [home] = await units.runs("db");
    units.witness = lab.hosts.find(({ name }) => name !== home);
    // Without systemd nobody tells an agent why it is to stop.
    if (init !== "systemd") await cluster.configure(named(home!), "--on-stop leave");
    await allLive();
    const started = performance.now();
    const drains = () => named(home!).read("/var/log/argosy.log").split("draining machine").length;
    const before = drains();
    await serviceOf(named(home!)).shutDown(named(home!));
    // If the restart above outlasted the TTL, db has moved already and says nothing about the drain.
    await until("the host drains", () => drains() > before);
    await units.runs("db", 1, [home!]);
    t.comment(`db runs elsewhere after ${Math.round(performance.now() - started)} ms`);
    await named(home!).powerOff();
    const log = named(home!).read("/var/log/argosy.log");
    t.notMatch(log, /after the agent TTL|until the agent TTL expires/, "nobody waited for the TTL");
    t.strictSame(overlaps(units.lives("db")), []);
  });

  await steps.run(t);
}
