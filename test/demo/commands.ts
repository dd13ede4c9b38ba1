/** The commands for a second terminal: `npm run demo -- off`, `on` and `shell`. */
import { spawnSync } from "node:child_process";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { until } from "../support/until.ts";
import { DemoError, type DemoState, send } from "./control.ts";
import {
  deleteKeptCopies,
  hasNoProblems,
  isLive,
  isProtected,
  readEntries,
  readVolume,
  sign,
} from "./observe.ts";
import { programDirectories } from "./requirements.ts";

const signEveryMs = 200;

/** Cuts the power of `name`, or of the host that has the volume, while a client signs the guest book. */
export async function powerOff(name: string | undefined): Promise<void> {
  const { url, hosts } = await runningDemo(name);
  const off = hosts.filter(({ on }) => !on).map((host) => host.name);
  if (name !== undefined && off.includes(name)) throw new DemoError(`${name} is already off`);
  if (off.length > 0) {
    if (name === undefined)
      throw new DemoError(
        `the cluster cannot lose another server while ${off[0]} is off; run npm run demo -- on, or name a host to cut it anyway`,
      );
    await send({ type: "power", host: name, on: false });
    console.log(
      `Cut the power of ${name}. The cluster has no quorum, and the guest book has no standby, so it stops. To bring it back: npm run demo -- on`,
    );
    return;
  }

  const primary = await isProtected();
  const target = name ?? primary;
  console.log(`The guest book's volume is on ${primary}. Signing it in a loop ...`);
  const confirmed: string[] = [];
  let backAt: number | undefined;
  let cutAt = Number.POSITIVE_INFINITY;
  const signing = (async () => {
    for (let serial = 1; backAt === undefined; serial++) {
      const [text, sentAt] = [`visitor ${process.pid}-${serial}`, performance.now()];
      if (await sign(url, text)) {
        confirmed.push(text);
        if (sentAt > cutAt) backAt = performance.now();
      }
      await setTimeout(signEveryMs);
    }
  })();
  await until("the guest book is signed", () => confirmed.length >= 10);
  const switchedAt = performance.now();
  await send({ type: "power", host: target, on: false });
  cutAt = performance.now();
  console.log(`Cut the power of ${target}, after ${count(confirmed)}.`);
  await signing;

  const entries = await until("the guest book responds", () => readEntries(url));
  const { host } = await until("the cluster lists the volume", readVolume);
  const lost = confirmed.filter((text) => !entries.some((entry) => entry.endsWith(` ${text}`)));
  const seconds = Math.round((backAt! - switchedAt) / 1000);
  console.log(
    target === primary
      ? `The guest book is back after ${seconds} s, on ${host}.`
      : `The guest book still runs on ${host}.`,
  );
  console.log(`It has confirmed ${count(confirmed)}, and has lost ${lost.length} of them.`);
  printEntries(entries);
  console.log(`To switch ${target} on again: npm run demo -- on`);
}

/** Boots `name`, or every host that is off. */
export async function powerOn(name: string | undefined): Promise<void> {
  const { hosts } = await runningDemo(name);
  const chosen = hosts.filter((host) => !host.on && (name ?? host.name) === host.name);
  if (chosen.length === 0) console.log(name === undefined ? "All hosts are on." : `${name} is already on.`);
  let state: DemoState | null = null;
  for (const host of chosen) state = await send({ type: "power", host: host.name, on: true });
  if (state === null) return;
  if (state.hosts.filter(({ on }) => on).length < 2) {
    console.log(`${name} has booted. The cluster needs a second host for a quorum.`);
    return;
  }
  for (const host of chosen) {
    await until(`${host.name} has rejoined`, () => isLive(host.name));
    console.log(`${host.name} has booted, and has rejoined the cluster.`);
  }
  if (state.hosts.some(({ on }) => !on)) return;
  await until("the kept copies are deleted", deleteKeptCopies);
  await until("the cluster has no problems", hasNoProblems);
  console.log("agent status reports no problems.");
}

/** Returns the shell's exit code. */
export async function openShell(name: string): Promise<number> {
  const { hosts } = await runningDemo(name);
  const [program, ...words] = hosts.find((host) => host.name === name)!.enter;
  if (program === undefined) throw new DemoError(`${name} is off; run npm run demo -- on`);
  const env = { PATH: programDirectories.join(":"), HOME: "/root", TERM: process.env.TERM };
  return spawnSync(program, [...words, "sh", "-c", "cd; exec bash"], { env, stdio: "inherit" }).status ?? 1;
}

export async function printLink(): Promise<void> {
  await runningDemo(undefined);
  console.log((await send({ type: "link" }))?.link);
}

/** Rejects once the demo that runs now has ended. Another program may then have its port. */
export async function demoEnds(): Promise<never> {
  const { pid } = await runningDemo(undefined);
  for (;;) {
    await setTimeout(250);
    const state = await send({ type: "state" });
    if (state?.pid !== pid || state.url === null) throw new DemoError("the demo has stopped");
  }
}

async function runningDemo(name: string | undefined): Promise<DemoState & { url: string }> {
  const state = await send({ type: "state" });
  if (!state) throw new DemoError("no demo is running; start it with npm run demo in another terminal");
  const { url, hosts } = state;
  if (url === null)
    throw new DemoError("the demo is still starting; wait until it prints the guest book's URL");
  if (name !== undefined && !hosts.some((host) => host.name === name))
    throw new DemoError(
      `there is no host ${JSON.stringify(name)}; use ${hosts.map((host) => host.name).join(", ")}`,
    );
  return { ...state, url };
}

function count({ length }: readonly string[]): string {
  return length === 1 ? "1 entry" : `${length} entries`;
}

function printEntries(entries: readonly string[]): void {
  for (const entry of entries.slice(-5)) console.log(`  ${entry.replaceAll(/\p{Cc}/gu, "")}`);
}
