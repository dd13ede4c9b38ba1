/** examples/wordpress on three servers, with a client outside the cluster, and the planned work that must fail none of its requests. */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { poolSkipReason } from "../support/pools.ts";
import { skipReason } from "./cluster.ts";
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

  /** Boots each host again when it has shut down. The command ends with its own host, so the operation's record gives the result. */
  async rebootAll() {
    const output = attempt(this.servers[0], "agent machine reboot --all").then(
      ({ stdout }) => stdout,
      String,
    );
    let operation: { state: string; problem: string | null } | undefined;
    const lastSeen = new Map(this.servers.map((host) => [host, Date.now()]));
    const hasEnded = async () => {
      for (const host of this.servers) {
        const askedAt = Date.now();
        const { stdout = "" } = await host.exec("systemctl is-system-running").catch(() => ({}));
        if (/running|degraded/.test(stdout)) {
          lastSeen.set(host, askedAt);
          continue;
        }
        const period = { from: lastSeen.get(host), to: Number.POSITIVE_INFINITY };
        this.#reboots.set(host.ip, period);
        await until(`${host.name} has shut down`, () => !existsSync(`${host.root}/etc`), slowly);
        await host.powerOff();
        await host.boot();
        const bootedAt = Date.now();
        const isServed = ({ host: ip, startedAt, error }) => ip === host.ip && startedAt > bootedAt && !error;
        period.to = (
          await until(`${host.name} serves`, () => this.requests().find(isServed), slowly)
        ).startedAt;
      }
      const { operations = [] } = await this.json("operation list").catch(() => ({}));
      operation = operations.find(({ kind }) => kind === "reboot");
      return operation && operation.state !== "running";
    };
    await until("the operation has ended", hasEnded, { withinMs: 1_200_000, everyMs: 1000 });
    return { ...operation, output: await output, rebooted: this.#reboots.size };
  }

  requests() {
    return this.#outside
      .read(log)
      .split("\n")
      .flatMap((line) => (line ? JSON.parse(line) : []));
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
