/** examples/wordpress on three servers, with a client outside the cluster, and the planned work that must fail none of its requests. */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { poolSkipReason } from "../support/pools.ts";
import { executable, skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, type Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, run } from "./secured-hosts.ts";

const example = readFileSync(new URL("../../examples/wordpress/compose.yaml", import.meta.url), "utf8");
const client = fileURLToPath(new URL("./planned-client.ts", import.meta.url));
const log = `${sharedPath}/requests.log`;
const slowly = { withinMs: 600_000, everyMs: 500 };

export async function plannedSkipReason(): Promise<string | undefined> {
  const noProxy = existsSync("/usr/sbin/haproxy") ? undefined : "needs the package haproxy";
  return (await skipReason()) ?? (await imagesSkipReason()) ?? poolSkipReason() ?? noProxy;
}

export class Blog {
  readonly servers: Host[];
  readonly #outside: Host;
  #file = example.replaceAll(
    "    x-argosy:\n      Route",
    "    x-argosy:\n      HealthyFor: 1s\n      Route",
  );
  /** By address, the times between a host's shutdown and the start of its next proxy. */
  readonly #reboots = new Map<string, { from: number; to: number }>();

  constructor(lab: Lab) {
    this.servers = lab.hosts.slice(0, 3);
    this.#outside = lab.hosts[3];
  }

  agent(words: string, host: Host = this.servers[0]): Promise<string> {
    return run(host, `agent ${words}`);
  }

  async json(words: string) {
    return JSON.parse(await this.agent(`${words} -o json`));
  }

  async start(intervalMs: number): Promise<void> {
    const [h1, ...others] = this.servers;
    await installImages(this.servers, ["mariadb", "wordpress"]);
    for (const host of this.servers) {
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      host.write(
        "/etc/containers/registries.conf.d/lab.conf",
        '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
      );
    }
    await this.agent("init");
    for (const host of others)
      await this.agent(`join ${await this.agent("token create --role server")}`, host);
    for (const name of ["db-password", "db-root-password"])
      await run(h1, `agent secret create ${name}`, "secret");
    await this.deploy((file) => file);
    const curl = (host: Host, words: string) =>
      attempt(
        this.#outside,
        `curl -sSk --noproxy '*' --resolve blog.internal:443:${host.ip} https://blog.internal/${words}`,
      );
    const form = "weblog_title=Harbour&user_name=a&admin_password=b&admin_password2=b&admin_email=a@b.test";
    const install = async () => (await curl(h1, `wp-admin/install.php?step=2 -d '${form}'`)).stdout;
    await until("WordPress installs", async () => /Success!|Already Installed/.test(await install()), slowly);
    for (const host of others)
      await until(
        `${host.name} serves`,
        async () => (await curl(host, "wp-login.php")).stdout.includes("Harbour"),
        slowly,
      );
    this.#outside.write(log, "");
    const addresses = this.servers.map(({ ip }) => ip);
    this.#outside.spawn(
      [process.execPath, client, log, `${intervalMs}`, ...addresses],
      this.#outside.consolePath,
    );
  }

  /** The edit stays only if the release succeeds. */
  async deploy(edit: (file: string) => string) {
    const file = edit(this.#file);
    this.servers[0].write("/root/compose.yaml", file);
    const result = await attempt(this.servers[0], "agent deploy -p blog compose.yaml");
    if (result.code === 0) this.#file = file;
    return result;
  }

  /** Every fifth also replaces the database. */
  release(number: number) {
    const label =
      number % 5 === 0
        ? /(WORDPRESS_DB_NAME|MARIADB_DATABASE): wordpress\n/g
        : /WORDPRESS_DB_NAME: wordpress\n/;
    return this.deploy((file) => file.replace(label, `$&      RELEASE_${number}: "yes"\n`));
  }

  crashingRelease() {
    return this.deploy((file) =>
      file.replace("    image: wordpress:6\n", "$&    command: [php, -r, 'exit(1);']\n"),
    );
  }

  addStandby() {
    return this.deploy((file) => `x-argosy: { Standby: 1G }\n${file}`);
  }

  async standbyIsCurrent(): Promise<string> {
    const primary = async () => {
      const { standby } = await this.json("project status blog");
      return standby?.state === "current" && standby.primary;
    };
    return until("the standby is current", primary, slowly);
  }

  /** Boots each host again when it has shut down. A command that is entered into a host from outside would block its shutdown. */
  async rebootAll() {
    await this.servers[0].must(`systemd-run --unit=reboot-all ${executable} machine reboot --all`);
    for (const _ of this.servers) {
      const isOff = ({ root }: Host) => !existsSync(`${root}/etc`);
      const host = await until("a host has shut down", () => this.servers.find(isOff), slowly);
      const served = () => this.requests().filter((each) => each.host === host.ip && !each.error);
      const period = { from: served().at(-1).endedAt, to: Number.POSITIVE_INFINITY };
      this.#reboots.set(host.ip, period);
      await host.powerOff();
      await host.boot();
      const next = () => served().find(({ startedAt }) => startedAt > period.from);
      period.to = (await until(`${host.name} serves`, next, slowly)).startedAt;
    }
    const ended = async () => {
      const { operations } = await this.json("operation list");
      return operations.find(({ kind, state }) => kind === "reboot" && state !== "running");
    };
    return { ...(await until("the operation has ended", ended, slowly)), rebooted: this.#reboots.size };
  }

  requests() {
    // The client may be in the middle of writing the last line.
    const lines = this.#outside.read(log).split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  }

  /** Does the work, and returns what the client has seen from its start until every host has served again. */
  async during<Result>(work: () => Promise<Result>) {
    const since = Date.now();
    const result = await work();
    const end = Date.now();
    const hasServed = ({ ip }: Host) =>
      this.requests().some(({ host, startedAt }) => host === ip && startedAt > end);
    await until("the client is served", () => this.servers.every(hasServed), slowly);
    const isRebooting = ({ host, code, startedAt, endedAt }) =>
      code !== undefined &&
      endedAt >= this.#reboots.get(host)?.from &&
      startedAt <= this.#reboots.get(host).to;
    const requests = this.requests().filter((each) => each.endedAt >= since && !isRebooting(each));
    return {
      result,
      count: requests.length,
      failures: requests.filter(({ error }) => error),
      longestMs: Math.max(...requests.map(({ startedAt, endedAt }) => endedAt - startedAt)),
    };
  }
}
