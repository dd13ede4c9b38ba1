/** The cluster of docs/guide/volumes.md, whose service db is PostgreSQL with a client that keeps writing. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { AgentStatus } from "../../src/agent/status-document.ts";
import type { ServiceStatus } from "../../src/apps/services/core/views.ts";
import type { VolumeView } from "../../src/apps/volumes/core/views.ts";
import { readDrills, type Step } from "../support/drill/page.ts";
import { type Host, type Lab, until } from "./hosts.ts";
import { recipes } from "./image-recipes.ts";
import { installImages } from "./images.ts";
import { createTable, Rows } from "./rows.ts";
import { type S3Server, startS3, useCheapKeysInBucket } from "./s3.ts";
import { call, run, shareMounts } from "./secured-hosts.ts";

const guide = new URL("../../docs/guide/volumes.md", import.meta.url);
export const drills = readDrills(guide);

/** The guide's file, with further lines for `[Container]` and `[X-Deploy]`. Each health check starts podman, so they are rare. */
export const dbFile = (container = "", deploy = ""): string =>
  `${/```ini\n(.*?)```/s.exec(readFileSync(guide, "utf8"))![1]}PublishPort=5432:5432\nStopTimeout=120\nHealthInterval=30s\n${container}
[X-Deploy]\nHealthyFor=200ms\nDrainFor=0\n${deploy}\n`;

export const password = "correct horse";
export const resticPassword = "battery staple";

export class VolumeCluster {
  readonly rows: Rows;
  /** Those of the current cluster. The first is a server. */
  hosts: Host[] = [];
  readonly #lab: Lab;
  /** Outside the cluster; runs the client and the S3 server. */
  readonly #outside: Host;
  #s3: S3Server | undefined;
  #token = "";
  #output = "";

  constructor(lab: Lab) {
    this.#lab = lab;
    this.#outside = lab.hosts.at(-1)!;
    this.rows = new Rows(this.#outside);
  }

  get server(): Host {
    return this.hosts.find((host) => host.on)!;
  }

  async create(): Promise<void> {
    const hosts = this.#lab.hosts.slice(0, -1);
    const h1 = this.#lab.host(1);
    await installImages(hosts, ["postgres", "redis", "nginx", "app", "restic"]);
    for (const host of hosts) {
      host.write("/etc/default/argosy", "AGENT_TTL=5s\n");
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      await shareMounts(host);
    }
    const files = { "db.container": dbFile(), "password.txt": password, "restic.txt": resticPassword };
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    const container = `podman run --rm -i --network=none -v /srv/postgres:/var/lib/postgresql/data -e POSTGRES_HOST_AUTH_METHOD=trust`;
    await run(
      h1,
      `mkdir -p /srv/postgres; ${container} ${recipes.postgres.tag} postgres --single`,
      `${createTable}\n`,
    );
    await this.type(h1, "agent init");
    for (const host of hosts.slice(1, 5)) {
      await this.type(h1, `agent token create --role ${this.hosts.length < 3 ? "server" : "worker"}`);
      await this.type(host, "agent join TOKEN");
    }
  }

  /** Runs a section of the guide. */
  async follow(title: string): Promise<void> {
    for (const step of drills.find((drill) => drill.title === title)!.steps) await this.#take(step);
  }

  /** Runs a command with the lab's values in place of the guide's examples. */
  async type(host: Host, line: string): Promise<string> {
    let command = line.replace("TOKEN", this.#token).replace(/--at \S+/, `--at ${new Date().toISOString()}`);
    if (line.includes("--copy 1 "))
      command = command.replace("--copy 1", `--copy ${(await this.volume()).copies[0]!.id}`);
    if (line.includes("s3:")) {
      this.#s3 ??= await startS3(this.#outside);
      const { url, accessKey, secretKey } = this.#s3;
      command = `AWS_ACCESS_KEY_ID=${accessKey} AWS_SECRET_ACCESS_KEY=${secretKey} ${command.replace("https://s3.example.com", url)}`;
    }
    this.#output = await (line.startsWith("agent volume")
      ? this.runOrRepeat(host, command)
      : run(host, command));
    if (line.startsWith("agent backup setup s3:"))
      await useCheapKeysInBucket(this.#outside, "argosy", resticPassword);
    if (line.startsWith("agent token create")) this.#token = this.#output;
    if (line.startsWith("agent init")) this.hosts = [host];
    if (line.startsWith("agent join")) this.hosts.push(host);
    return this.#output;
  }

  agent(words: string): Promise<string> {
    return this.runOrRepeat(this.server, `agent ${words}`);
  }

  /**
   * On a busy machine, a host can be silent for the 1.5 s that this cluster's short TTL allows, and a leader can lose an election. Such a
   * failure leaves the data as it was, so the command is repeated as the error advises.
   */
  runOrRepeat(host: Host, command: string): Promise<string> {
    return until(`${command} finds its hosts up`, () =>
      run(host, command).catch((error: Error) => {
        if (!/is down or not responding; try again when it is up|the leader changed/.test(error.message))
          throw error;
        return null;
      }),
    );
  }

  volume(id = "db/data"): Promise<VolumeView> {
    return call(this.server, `/argosy/v1/volumes/${encodeURIComponent(id)}`);
  }

  service(name = "db"): Promise<ServiceStatus> {
    return call(this.server, `/argosy/v1/services/${name}`);
  }

  host(name: string): Host {
    return this.#lab.host(Number(name.slice(1)));
  }

  /** Runs a shell command in the container of a service's only replica. */
  async inside(service: string, command: string): Promise<string> {
    const [{ host, unit }] = (await this.service(service)).replicas;
    const container = `$(podman ps --quiet --filter name=${unit.replace(".service", "").replace("@", ".")}'$')`;
    return run(this.host(host!), `podman exec -i ${container} sh`, command);
  }

  /** The hosts on which a process of PostgreSQL runs. */
  async databaseHosts(): Promise<string[]> {
    const hosts = this.hosts.filter((host) => host.on);
    const found = await Promise.all(hosts.map((host) => host.exec("pgrep -x postgres")));
    return hosts.filter((_, at) => found[at]!.code === 0).map(({ name }) => name);
  }

  /** Waits until the database accepts writes, and checks its rows, its indexes, and that it runs only where its volume is. */
  async checkRows(): Promise<string> {
    this.rows.start(this.hosts.filter((host) => host.on));
    await until("db has one healthy replica", async () => {
      const { healthy, replicas, rollout } = await this.service();
      return healthy === 1 && replicas.length === 1 && ["deployed", "rolled-back"].includes(rollout.phase);
    });
    await this.rows.awaitMore();
    const count = await this.rows.check((command) => this.inside("db", command));
    const { host } = await this.volume();
    assert.deepEqual(await this.databaseHosts(), [host]);
    return `${count} rows are on ${host}`;
  }

  async place(host: Host): Promise<void> {
    if ((await this.volume()).host !== host.name) await this.agent(`volume move db/data --to ${host.name}`);
  }

  /** Switches the hosts off after a few more rows. If the cluster survives, waits until it notices. */
  async lose(hosts: readonly Host[]): Promise<void> {
    await this.rows.awaitMore();
    await Promise.all(hosts.map((host) => host.powerOff()));
    await this.rows.expectRestore();
    if (this.hosts.some((host) => host.on)) await this.givenUp(hosts[0]!);
  }

  /** Waits for the end of the agent TTL, after which replicas without volumes would move. */
  async givenUp(host: Host): Promise<void> {
    await until(`${host.name} is gone`, async () => {
      const { machines }: AgentStatus = await call(this.server, "/argosy/v1/status");
      return !machines.some(({ name, state }) => name === host.name && state !== "gone");
    });
  }

  /** Copies files from the server's /root, where the operator had them. */
  fetch(to: Host, names: readonly string[]): void {
    for (const name of names) to.write(`/root/${name}`, this.server.read(`/root/${name}`));
  }

  async #take(step: Step): Promise<unknown> {
    if (step.type === "says")
      return assert.ok(this.#output.includes(step.text), `"${step.text}" is not in: ${this.#output}`);
    if (step.type === "commands") {
      for (const line of step.lines) await this.type(this.host(step.host), line);
      return undefined;
    }
    const [verb, ...words] = step.words;
    const hosts = words.filter((word) => /^h\d$/.test(word)).map((name) => this.host(name));
    switch (verb) {
      case "rows":
        return this.checkRows();
      case "mark":
        return this.rows.mark();
      case "back":
        return this.agent(words.includes("all") ? "backup run" : "volume backup db/data");
      case "pause":
        return this.rows.expectRestore();
      case "place":
        return this.place(hosts[0]!);
      case "lose":
        return this.lose(hosts);
      case "fetch":
        return this.fetch(hosts[0]!, words.slice(1));
      default:
        throw new Error(`unknown directive: ${verb}`);
    }
  }
}
