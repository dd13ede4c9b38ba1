/** Three servers that run the examples of docs/guide/high-availability.md, and a fourth host whose client knows only the moving address. */
import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import type { ReplicaView } from "../../src/apps/rollout/controller/core/views/views.ts";
import { executable, skipReason } from "./cluster.ts";
import { type Host, type Lab, until } from "./hosts.ts";
import type { ImageName } from "./image-recipes.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { createTable } from "./rows.ts";
import { attempt, call, run } from "./secured-hosts.ts";

const guide = readFileSync(new URL("../../docs/guide/high-availability.md", import.meta.url), "utf8");
const examples = dirname(fileURLToPath(new URL("../../examples/README.md", import.meta.url)));

/** It uses the database's image, which has Python and a driver. */
const web = `services:
  web:
    build: ./image
    entrypoint: python3 /web.py
    stop_signal: SIGINT
    volumes: ["./web.py:/web.py:ro"]
    secrets: [db-password]
    deploy: { replicas: 2 }
    x-argosy: { Route: "shop.internal:8000" }
`;

const polling = { everyMs: 500 };

export async function failoverSkipReason(): Promise<string | undefined> {
  const missing = ["/usr/sbin/haproxy", "/usr/bin/restic"].find((path) => !existsSync(path));
  return missing ? `needs ${missing}` : ((await skipReason()) ?? (await imagesSkipReason()));
}

export function commandsOf(heading: string): string {
  return /```sh\n(.*?)```/s.exec(guide.split(`\n## ${heading}\n`)[1]!)![1]!;
}

/** A host that is not the primary has a synchronous standby. */
export const roles = ["leader", "holder", "primary", "standby"] as const;
export type Role = (typeof roles)[number];

interface Pause {
  readonly ms: number;
  readonly endedAt: number;
}

/** The longest gap after `since` in these ascending times. */
export function longestPause(all: readonly number[], since: number): Pause {
  const times = [since, ...all.filter((time) => time > since)];
  const pauses = times.slice(1).map((endedAt, index) => ({ ms: endedAt - times[index]!, endedAt }));
  return pauses.sort((a, b) => b.ms - a.ms)[0]!;
}

/** Of the lines that differ only in their numbers, the last. */
function distinctLines(log: string): string[] {
  const lines = log.split("\n").filter((line) => /^\S/.test(line));
  const groups = Map.groupBy(lines.toReversed(), (line) => line.replaceAll(/\d+/g, ""));
  return [...groups.values()].map(([line]) => line!.slice(0, 200)).toReversed();
}

export class FailoverCluster {
  readonly servers: readonly Host[];
  readonly client: Host;
  readonly address: string;
  /** The `agent` that creates the cluster and runs the commands. */
  executable: string = executable;
  /** The hosts that a fault affects, on which no commands run. */
  faulty: readonly Host[] = [];
  readonly #log: string;

  /** The servers need drives. */
  constructor(lab: Lab) {
    this.servers = lab.hosts.slice(0, 3);
    this.client = lab.host(4);
    this.address = this.client.ip.replace(/\d+$/, "100");
    this.#log = join(this.client.disk, "acknowledged");
    writeFileSync(this.#log, "");
  }

  /** The server that commands run on. */
  get server(): Host {
    return this.servers.find((host) => host.on && !this.faulty.includes(host))!;
  }

  /** A lab host has no cgroups to give to the containers of a build. */
  shell(script: string): Promise<string> {
    return run(
      this.server,
      `export BUILDAH_ISOLATION=chroot PATH=${dirname(this.executable)}:$PATH\n${script}`,
    );
  }

  sql(query: string): Promise<string> {
    return this.shell(`agent exec -n db.shop -- psql -U app -Atc "${query}"`);
  }

  /** Configures podman, and keeps lookups inside the lab. */
  async prepare(host: Host): Promise<void> {
    await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
    host.write(
      "/etc/containers/registries.conf.d/lab.conf",
      '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
    );
    await installImages([host], []);
  }

  async join(host: Host): Promise<void> {
    const other = this.servers.find((each) => each !== host)!;
    await run(
      host,
      `${this.executable} join -`,
      await run(other, `${this.executable} token create --role server`),
    );
  }

  async create(...images: ImageName[]): Promise<void> {
    for (const host of this.servers) await this.prepare(host);
    await installImages(this.servers, images);
    cpSync(examples, `${this.server.root}/root`, { recursive: true });
    await this.flush();
    await this.shell("agent init");
    for (const host of this.servers.slice(1)) await this.join(host);
  }

  /** Protects everything that the servers have written so far from a power cut. */
  async flush(): Promise<void> {
    await Promise.all(this.servers.flatMap(({ drives }) => drives.map((drive) => drive.flush())));
  }

  /** Deploys PostgreSQL and the web application, and starts the client. */
  async deploy({ writeEveryMs }: { writeEveryMs: number }): Promise<void> {
    const { server, client, address } = this;
    const file = "/root/postgres-ha/compose.yaml";
    server.write(file, server.read(file).replace("services:\n", web));
    server.put(join(import.meta.dirname, "failover-web.py"), "/root/postgres-ha/web.py");
    await this.shell(commandsOf("Set one address").replace("10.0.0.100", address));
    await this.shell(commandsOf("Run PostgreSQL"));
    await this.sql(createTable);
    client.write("/root/ca.pem", await this.shell("agent certificate ca"));
    const program = `${process.execPath} ${join(import.meta.dirname, "failover-client.ts")}`;
    client.spawn(
      `NODE_EXTRA_CA_CERTS=/root/ca.pem exec ${program} shop.internal ${address} ${writeEveryMs}`,
      this.#log,
    );
    await this.writes();
  }

  async replicas(service: string): Promise<ReplicaView[]> {
    return (await call(this.server, `/argosy/v1/services/${service}`)).replicas;
  }

  primary(service = "db.shop"): Promise<Host> {
    const find = async (): Promise<Host | undefined> => {
      const replica = (await this.replicas(service)).find(({ primary }) => primary);
      return this.servers.find(({ name, on }) => on && name === replica?.host);
    };
    return until(`${service} has a primary`, find, polling);
  }

  holder(address = this.address): Promise<Host> {
    return until(`exactly one host has ${address}`, async () => {
      const holders: Host[] = [];
      for (const host of this.servers)
        if (host.on && (await host.must(`ip -o address show to ${address}`))) holders.push(host);
      return holders.length === 1 && holders[0];
    });
  }

  leader(): Promise<Host> {
    return until("the store has a leader", async () => {
      for (const host of this.servers) {
        const { header, leader } = await call(host, "/v3/maintenance/status", {});
        if (header.member_id === leader) return host;
      }
      return undefined;
    });
  }

  /** Makes the holder of the address the primary and the leader as well. */
  concentrate(): Promise<Host> {
    return this.arrange(["leader", "holder", "primary"]);
  }

  /** Returns a host that has these roles and no others. The address stays where it is. */
  async arrange(wanted: readonly Role[]): Promise<Host> {
    const [holder, primary] = [await this.holder(), await this.primary()];
    const fits = (host: Host, role: Role, owner: Host): boolean => (host === owner) === wanted.includes(role);
    const candidates = this.servers.filter((each) => fits(each, "holder", holder));
    const host = candidates.find((each) => fits(each, "primary", primary)) ?? candidates[0]!;
    const other = this.servers.find((each) => each !== host && each !== holder)!;
    if (!fits(host, "primary", primary)) await this.#switchOver(primary, host === primary ? other : host);
    const leader = await this.leader();
    if (!fits(host, "leader", leader)) {
      const { header } = await call(host === leader ? other : host, "/v3/maintenance/status", {});
      await call(leader, "/v3/maintenance/transfer-leadership", { targetID: header.member_id });
    }
    await this.recovered();
    return host;
  }

  async #switchOver(primary: Host, host: Host): Promise<void> {
    const members = await this.replicas("db.shop");
    const [from, to] = [primary, host].map(({ name }) => members.find((each) => each.host === name)!.slot);
    const output = await this.shell(
      `agent exec -n db.shop -- entrypoint patronictl switchover --force --leader db-${from} --candidate db-${to}`,
    );
    // patronictl exits with 0 after a refusal too.
    assert.match(output, /Successfully switched over/);
    await until(`${host.name} has the primary`, async () => (await this.primary()) === host, polling);
  }

  async healthy(service: string, count: number): Promise<void> {
    const isHealthy = async (): Promise<boolean> =>
      (await this.replicas(service)).filter(({ health }) => health === "healthy" || health === "stable")
        .length >= count;
    await until(`${service} has ${count} healthy replicas`, isHealthy, polling);
  }

  /** Waits until the cluster can take the next failure. A member's reported health outlasts an election, so Patroni's record is read too. */
  async recovered(): Promise<void> {
    const key = btoa("/_argosy/store/db.shop/db/sync");
    await this.healthy("db.shop", 3);
    await this.healthy("web.shop", 2);
    const isSynchronous = async (): Promise<boolean> => {
      const { kvs } = await call(this.server, "/v3/kv/range", { key, serializable: true });
      return JSON.parse(atob(kvs[0].value)).sync_standby?.split(",").length === 2;
    };
    await until("both standbys are synchronous", isSynchronous, polling);
    await this.holder();
    await this.writes();
  }

  /** The state of the database and the end of each server's journal. */
  async describe(): Promise<string> {
    const status = await attempt(this.server, "timeout 30 agent service status db.shop 2>&1 | tail -n 4");
    const sections = [status.stdout];
    for (const host of this.servers.filter(({ on }) => on))
      for (const unit of ["argosy", "db.shop@*"]) {
        const { stdout } = await host.exec(["journalctl", "--output=cat", "--lines=2000", `--unit=${unit}`]);
        sections.push(`${host.name} ${unit}:`, ...distinctLines(stdout).slice(-14));
      }
    return sections.join("\n");
  }

  acknowledged(): { row: number; at: number }[] {
    const lines = readFileSync(this.#log, "utf8").matchAll(/^(\d+) (\d+)\n/gm);
    return [...lines].map(([, row, at]) => ({ row: Number(row), at: Number(at) }));
  }

  /** The writes that were sent between these times. `ms` is infinite for one that has not been acknowledged. */
  attempts(from: number, to: number): { sentAt: number; ms: number }[] {
    const times = new Map(this.acknowledged().map(({ row, at }) => [row, at]));
    return [...readFileSync(this.#log, "utf8").matchAll(/^sent (\d+) (\d+)\n/gm)]
      .map(([, row, at]) => ({
        sentAt: Number(at),
        ms: (times.get(Number(row)) ?? Number.POSITIVE_INFINITY) - Number(at),
      }))
      .filter(({ sentAt }) => sentAt >= from && sentAt < to);
  }

  /** Waits for ten new rows in a row, which shows that every replica of the application works. */
  async writes(): Promise<void> {
    const before = this.acknowledged().length;
    const hasRun = (): boolean => {
      const rows = this.acknowledged()
        .slice(before)
        .map(({ row }) => row)
        .sort((a, b) => a - b);
      return rows.some((row, index) => rows[index + 9] === row + 9);
    };
    await until("the client's writes succeed", hasRun, polling);
  }

  writePause(since: number): Pause {
    return longestPause(
      this.acknowledged().map(({ at }) => at),
      since,
    );
  }

  async lostRows(expected = this.acknowledged()): Promise<number[]> {
    const output = await this.shell("timeout 60 agent exec -n db.shop -- psql -Atc 'TABLE rows' app");
    const stored = new Set(output.split("\n").map(Number));
    return expected.map(({ row }) => row).filter((row) => !stored.has(row));
  }

  async checkRows(expected = this.acknowledged()): Promise<void> {
    await this.shell("agent exec -n db.shop -- pg_amcheck --install-missing --heapallindexed app");
    assert.deepEqual(await this.lostRows(expected), [], "acknowledged rows are missing");
  }
}
