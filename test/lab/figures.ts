/**
 * What units take on three hosts with systemd: `node test/lab/figures.ts`, as root, with dist/agent. It takes two minutes.
 * All hosts share this machine's processors, so the figures are upper bounds.
 */
import { setTimeout as delay } from "node:timers/promises";
import { Cluster, executable, skipReason } from "./cluster.ts";
import { livesOf } from "./copies.ts";
import { type Host, Lab, until } from "./hosts.ts";

const reason = await skipReason();
if (reason) throw new Error(reason);
const ttlSeconds = 5;
/** An agent gives back what a burst of work left when it has been idle for some ten seconds (src/host/memory-keeper.ts). */
const settledMs = 25_000;
await using lab = await Lab.up(3, { init: "systemd" });
const cluster = new Cluster(lab, { ttlSeconds });
const first = lab.host(1);

const say = (what: string, value: string): void => console.log(`${what.padEnd(52)} ${value}`);
const ms = (from: number, to = Date.now()): string => `${Math.round(to - from)} ms`;
const allLive = (): Promise<unknown> =>
  until("all machines are live", async () => {
    const status = await cluster.status(first);
    return status?.machines.filter(({ state }) => state === "live").length === 3;
  });

/** Lines for `curl -K` that launch units. */
function launching(names: readonly string[], command: (name: string) => string): string {
  const one = (name: string): string => {
    const options = [{ section: "Service", name: "ExecStart", value: command(name) }];
    const body = JSON.stringify(JSON.stringify({ options, desiredState: "launched" }));
    const url = `http://127.0.0.1:2379/fleet/v1/units/${name}.service`;
    return `url = "${url}"\nrequest = PUT\nheader = "Content-Type: application/json"\ndata = ${body}\n`;
  };
  return names.map(one).join("next\n");
}

async function launch(names: readonly string[], command: (name: string) => string): Promise<number> {
  first.write("/root/units", launching(names, command));
  const asked =
    Number(await first.must("date +%s%N && curl -sS --parallel --parallel-max 50 -K /root/units")) / 1e6;
  return asked;
}

/** When systemd called the unit active, in milliseconds since 1970. */
async function activeAt(name: string): Promise<number> {
  const show = `systemctl show -P ActiveEnterTimestamp --timestamp=us ${name}.service`;
  const times = await Promise.all(lab.hosts.map(async (host) => (await host.must(show)).trim()));
  const [, day, time] = times.find((text) => text !== "")?.split(" ") ?? [];
  return Date.parse(`${day}T${time}Z`);
}

async function active(prefix: string): Promise<number> {
  const list = `systemctl list-units '${prefix}*.service' --state=active --plain --no-legend | wc -l`;
  const counts = await Promise.all(lab.hosts.map(async (host) => Number(await host.must(list))));
  return counts.reduce((sum, count) => sum + count);
}

async function memory(host: Host): Promise<string> {
  const lines = await host.must("cat /proc/$(systemctl show -P MainPID argosy)/status");
  const of = (name: string): number =>
    Math.round(Number(new RegExp(`${name}:\\s+(\\d+)`).exec(lines)![1]) / 1024);
  return `${of("VmRSS")} MB resident, ${of("RssAnon")} anonymous`;
}

await cluster.start();
await allLive();

for (const name of ["one1", "one2", "one3", "one4", "one5"]) {
  const asked = await launch([name], () => "/bin/sleep 1000");
  const at = await until(`${name} is active`, async () => (await activeAt(name)) || undefined);
  say("PUT to active, with curl's own start", ms(asked, at));
}
for (const name of ["two1", "two2", "two3"]) {
  first.write(`/root/${name}.service`, "[Service]\nExecStart=/bin/sleep 1000\n");
  const asked = Number(
    await first.must(`date +%s%N && ${executable} unit start /root/${name}.service >/dev/null`),
  );
  say("agent unit start to active", ms(asked / 1e6, await activeAt(name)));
  const before = Number(await first.must(`date +%s%N && ${executable} version >/dev/null`)) / 1e6;
  say("  of which a command takes that does nothing", ms(before));
}

const moving = ["move1", "move2", "move3"];
await launch(moving, (name) => `/usr/local/bin/beat ${name}`);
await until("they live", () => moving.every((name) => livesOf(name, lab.hosts).length === 1));
const leader = await cluster.leader();
const lost = moving.find((name) => livesOf(name, lab.hosts)[0]!.host !== leader.name)!;
const home = lab.hosts.find(({ name }) => name === livesOf(lost, lab.hosts)[0]!.host)!;
const off = Date.now();
await home.powerOff();
await until("it moved", () => livesOf(lost, lab.hosts).length === 2, { everyMs: 5 });
say(`power off to active elsewhere, TTL ${ttlSeconds} s`, ms(off, livesOf(lost, lab.hosts)[1]!.from * 1000));
await home.boot();
await cluster.startAgent(home);
await allLive();

for (const hundreds of [3, 6]) {
  const names = Array.from({ length: 300 }, (_, i) => `many${hundreds}-${i}`);
  const asked = await launch(names, () => "/bin/sleep 1000");
  await until("all are active", async () => (await active("many")) === hundreds * 100, { everyMs: 100 });
  say(`300 units at once to active, ${hundreds * 100} in all`, ms(asked));
}
await delay(settledMs);
for (const host of lab.hosts) say(`the agent of ${host.name} with 200 units`, await memory(host));
await home.must("systemctl restart argosy");
await cluster.leader();
await allLive();
await delay(settledMs);
say("the same after a restart", await memory(home));
const asked = Date.now();
await cluster.agent(home, "leave");
say("agent leave with 200 units", ms(asked));
