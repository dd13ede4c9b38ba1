/** `npm run demo`: runs the cluster until a signal or an order stops it, and then removes it. */
import { spawn } from "node:child_process";
import { chownSync, existsSync, mkdirSync, readdirSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { executable } from "../lab/cluster.ts";
import { attempt } from "../lab/command.ts";
import { Lab } from "../lab/hosts.ts";
import { sweep } from "../lab/place.ts";
import { inTime, until } from "../support/until.ts";
import { Balancer } from "./balancer.ts";
import { createCredentials, deployGuestbook, formCluster } from "./cluster.ts";
import {
  credentialsPath,
  DemoError,
  type DemoState,
  listenForOrders,
  type Order,
  send,
  socketPath,
  stateDirectory,
} from "./control.ts";
import { isProtected, readVolume, sign } from "./observe.ts";
import { programDirectories } from "./requirements.ts";

const usesProxy = Boolean(process.env.http_proxy || process.env.all_proxy || process.env.ALL_PROXY);
const guestbookPort = 8080;
/** Connects this machine to the hosts. It disappears with them. */
const deviceName = "argosy-demo";

/** Stops a demo that is running, and removes what a killed one has left. */
export async function removeDemo(): Promise<void> {
  clearEnvironment();
  if (await send({ type: "stop" })) {
    console.log("Stopping the running demo ...");
    await until("the demo has stopped", async () => !(await send({ type: "state" })));
  }
  await sweep();
  // It would go with the killed demo's namespace, but the kernel frees that in the background.
  await attempt(["ip", "link", "delete", deviceName]);
  removeState();
}

export async function runDemo(): Promise<void> {
  await removeDemo();
  // The hosts' own users must be able to read their root directories.
  process.umask(0o022);
  const demo = new Demo();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => demo.stop());
  // A closed terminal must not interrupt the removal.
  process.stdout.on("error", () => {});
  mkdirSync(stateDirectory, { mode: 0o700 });
  const control = await listenForOrders((order) => demo.carryOut(order));
  giveToUser(stateDirectory);
  giveToUser(socketPath);
  try {
    await demo.run();
  } finally {
    removeState();
    control.close();
    console.log("The demo has been removed.");
  }
}

class Demo {
  readonly #stopped = Promise.withResolvers<void>();
  #lab: Lab | undefined;
  #balancer: Balancer | undefined;
  #url: string | null = null;
  #nextLink: (() => Promise<string>) | undefined;
  /** Hosts are switched one at a time, and not during the removal. */
  #switching: Promise<unknown> = Promise.resolve();

  async run(): Promise<void> {
    console.log("Booting three hosts ...");
    await using lab = await Lab.up(3, { drives: [1, 2, 3] });
    this.#lab = lab;
    await Promise.race([this.#start(lab), this.#stopped.promise]);
    await this.#stopped.promise;
    console.log("\nRemoving the demo ...");
    this.#url = null;
    await this.#switching;
  }

  stop(): void {
    this.#stopped.resolve();
  }

  async carryOut(order: Order): Promise<DemoState> {
    if (order.type === "stop") this.stop();
    if (order.type === "power") {
      const switched = this.#switching.then(() => this.#switch(order.host, order.on));
      this.#switching = switched.catch(() => {});
      await switched;
    }
    const hosts = (this.#lab?.hosts ?? []).map((host) => ({
      name: host.name,
      on: host.on,
      enter: host.on ? host.inside([]) : [],
    }));
    const link = order.type === "link" ? await this.#nextLink?.() : undefined;
    return { pid: process.pid, url: this.#url, hosts, link };
  }

  async #start(lab: Lab): Promise<void> {
    await formCluster(lab);
    await deployGuestbook(lab.host(1));

    await lab.uplink(process.pid, deviceName);
    const { ip } = lab.host(1);
    const device = / dev (\S+)/.exec((await attempt(["ip", "route", "get", ip])).stdout)?.[1];
    if (device !== deviceName)
      throw new DemoError(
        `cannot reach the hosts, because ${ip} is routed through ${device ?? "no device"}; disconnect the VPN, and try again`,
      );
    this.#balancer = new Balancer(lab.hosts);
    const url = await this.#balancer.listen(guestbookPort);
    writeFileSync(credentialsPath, await createCredentials(lab.host(1)), { mode: 0o600 });
    giveToUser(credentialsPath);

    await until("the guest book responds", () => sign(url, "The demo has started"));
    console.log("Waiting for the standby's first copy ...");
    await isProtected();
    const { host, standby } = await until("the cluster lists the volume", readVolume);
    this.#nextLink = startDashboard();
    const dashboard = await this.#nextLink();
    this.#url = url;
    console.log(`
A guest book runs on ${host}, and ${standby!.host} keeps a copy of its volume.

  Guest book  ${url}
  Dashboard   ${dashboard}

In a second terminal, in this directory:

  curl ${usesProxy ? "--noproxy '*' " : ""}-d text=hello ${url}
  npm run demo -- off       # cut the power of the host with the data
  npm run demo -- on        # switch it on again
  npm run demo -- shell h1  # work on a host, as root
  npm run demo -- dashboard # print another link; each works once

  export AGENT_CREDENTIALS=${credentialsPath}
  dist/agent status

Press Ctrl-C here to remove everything.`);
  }

  async #switch(name: string, on: boolean): Promise<void> {
    const host = this.#lab?.hosts.find((each) => each.name === name);
    if (!host || this.#url === null) throw new DemoError("the demo is starting or stopping");
    if (host.on === on) return;
    await (on ? host.boot() : host.cutPower());
    if (!on) this.#balancer!.disconnect(host);
    console.log(`${name} is ${on ? "on" : "off"}.`);
  }
}

/** `agent ui` runs on this machine, so that it outlasts any host. Returns the function that gets its next login link. */
function startDashboard(): () => Promise<string> {
  // It ends with this process, also after a kill -9, and does not receive the terminal's Ctrl-C.
  const words = ["--pdeathsig", "KILL", executable, "ui", "--credentials", credentialsPath];
  const ui = spawn("setpriv", words, { detached: true, stdio: ["pipe", "pipe", "inherit"] });
  ui.stdin.on("error", () => {});
  const lines = createInterface(ui.stdout)[Symbol.asyncIterator]();
  let isFirst = true;
  return async () => {
    if (!isFirst) ui.stdin.write("\n");
    isFirst = false;
    for (;;) {
      const { value, done } = await inTime("agent ui prints a link", lines.next());
      if (done) throw new DemoError("agent ui has exited; start the demo again");
      const link = /http:\S+login=\S+/.exec(value);
      if (link) return link[0];
    }
  };
}

/** After `sudo npm run demo`, the second terminal needs no sudo. */
function giveToUser(path: string): void {
  const { SUDO_UID: uid, SUDO_GID: gid } = process.env;
  if (uid && gid) chownSync(path, Number(uid), Number(gid));
}

/** Commands on the hosts inherit it, and variables such as AGENT_CREDENTIALS or CONTAINER_HOST would point them to the user's real systems. */
function clearEnvironment(): void {
  for (const name of Object.keys(process.env))
    if (!/^(SUDO_[UG]ID|TEST_LAB_\w+)$/.test(name)) delete process.env[name];
  Object.assign(process.env, { PATH: programDirectories.join(":"), HOME: "/root" });
}

function removeState(): void {
  for (const path of [credentialsPath, socketPath]) rmSync(path, { force: true });
  if (!existsSync(stateDirectory)) return;
  if (readdirSync(stateDirectory).length > 0)
    throw new DemoError(`${stateDirectory} has files that are not the demo's; remove them`);
  rmdirSync(stateDirectory);
}
