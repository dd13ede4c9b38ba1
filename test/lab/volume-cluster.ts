/** The cluster of docs/guide/volumes.md, whose service db is PostgreSQL with a client that keeps writing. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { Test } from "tap";
import type { VolumeView } from "../../src/apps/data/volumes/core/views.ts";
import type { ServiceStatus } from "../../src/apps/rollout/controller/core/views/views.ts";
import type { AgentStatus } from "../../src/cluster/status/document.ts";
import { readDrills, type Step } from "../support/drill/page.ts";
import { skipReason } from "./cluster.ts";
import { type Host, type Lab, type Outcome, until } from "./hosts.ts";
import { type ImageName, recipes } from "./image-recipes.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { createTable, Rows } from "./rows.ts";
import { type S3Server, startS3, useCheapKeysInBucket } from "./s3.ts";
import { attempt, call, run, shareMounts } from "./secured-hosts.ts";
import { type Step as LabStep, type StepOptions, Steps } from "./steps.ts";

const guide = new URL("../../docs/guide/volumes.md", import.meta.url);
export const drills = readDrills(guide);

/** The guide's file, with a further line for the service and for `x-argosy`. Each health check starts podman, so they are rare. */
export const dbFile = (service = "", settings = ""): string =>
  `${/```yaml\n(.*?)```/s.exec(readFileSync(guide, "utf8"))![1]}
      interval: 30s
    ports: ["5432:5432"]
    stop_grace_period: 120s
    ${service}
    x-argosy:
      HealthyFor: 200ms
      DrainFor: 0
      ${settings}
`;

export const password = "correct horse";
export const resticPassword = "battery staple";

export const volumesDir = "/var/lib/argosy-volumes";
export const skip = (await skipReason()) ?? (await imagesSkipReason()) ?? false;

interface Layout {
  /** Runs the database's client and the S3 server, and never loses power. */
  readonly client: Host;
  /** Besides PostgreSQL. */
  readonly images?: readonly ImageName[];
  /** The lab hosts that stand for the guide's. Its h4 is h2, and the default for the others is h1. */
  readonly names?: Readonly<Record<string, string>>;
}

export class VolumeCluster {
  readonly steps = new Steps();
  readonly rows: Rows;
  /** Those of the current cluster. The first is a server. */
  hosts: Host[] = [];
  readonly #lab: Lab;
  readonly #layout: Layout;
  #s3: S3Server | undefined;
  #token = "";
  #output = "";

  constructor(lab: Lab, layout: Layout) {
    this.#lab = lab;
    this.#layout = layout;
    this.rows = new Rows(layout.client);
  }

  get server(): Host {
    return this.hosts.find((host) => host.on)!;
  }

  /** Installs the images, and the files that the guide starts with. */
  async prepare(): Promise<void> {
    const { hosts } = this.#lab;
    const { images = [] } = this.#layout;
    const h1 = this.#lab.host(1);
    await installImages(hosts, ["postgres", ...images]);
    for (const host of hosts) {
      host.write("/etc/default/argosy", "AGENT_TTL=10s\n");
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      await shareMounts(host);
    }
    const files = { "compose.yaml": dbFile(), "password.txt": password, "restic.txt": resticPassword };
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    const container = `podman run --rm -i --network=none -v /srv/postgres:/var/lib/postgresql/data -e POSTGRES_HOST_AUTH_METHOD=trust`;
    await run(
      h1,
      `mkdir -p /srv/postgres; ${container} ${recipes.postgres.tag} postgres --single`,
      `${createTable}\n`,
    );
  }

  /** h1 is the server and h2 a worker. */
  async create(): Promise<void> {
    await this.type(this.#lab.host(1), "agent init");
    await this.join(this.#lab.host(2), "worker");
  }

  async join(host: Host, role: "server" | "worker"): Promise<void> {
    await this.type(this.server, `agent token create --role ${role}`);
    await this.type(host, "agent join TOKEN");
  }

  /** `prepare`, `create`, and a shorter form of the guide's first procedure. */
  async createWithDatabase(): Promise<void> {
    await this.prepare();
    await this.create();
    await this.agent("volume import db.shop/data /srv/postgres --to h2");
    await this.agent("secret create db-password --file password.txt");
    await this.agent("deploy compose.yaml");
    this.rows.start(this.hosts);
    await this.rows.awaitMore();
  }

  /** Adds a step that ends with a check of the database. */
  step(name: string, body: (t: Test) => Promise<unknown>, options: StepOptions = {}): LabStep {
    return this.steps.add(name, options, async (t) => {
      await body(t);
      t.pass(await this.checkRows());
    });
  }

  guideStep(title: string, options: StepOptions = {}): LabStep {
    return this.steps.add(`guide: ${title}`, options, async (t) => {
      await this.follow(title);
      t.pass("its commands and checks");
    });
  }

  /** Runs a section of the guide. */
  async follow(title: string): Promise<void> {
    const names = { h4: "h2", ...this.#layout.names };
    const steps = JSON.stringify(drills.find((drill) => drill.title === title)!.steps);
    for (const step of JSON.parse(steps.replace(/\bh\d\b/g, (name) => names[name] ?? "h1")))
      await this.#take(step);
  }

  /** Runs a command with the lab's values in place of the guide's examples. */
  async type(host: Host, line: string): Promise<string> {
    let command = line.replace("TOKEN", this.#token).replace(/--at \S+/, `--at ${new Date().toISOString()}`);
    if (line.includes("--copy 1 "))
      command = command.replace("--copy 1", `--copy ${(await this.volume()).copies[0]!.id}`);
    if (line.includes("s3:")) {
      this.#s3 ??= await startS3(this.#layout.client);
      const { url, accessKey, secretKey } = this.#s3;
      command = `AWS_ACCESS_KEY_ID=${accessKey} AWS_SECRET_ACCESS_KEY=${secretKey} ${command.replace("https://s3.example.com", url)}`;
    }
    this.#output = await run(host, command);
    if (line.startsWith("agent backup setup s3:"))
      await useCheapKeysInBucket(this.#layout.client, "argosy", resticPassword);
    if (line.startsWith("agent token create")) this.#token = this.#output;
    if (line.startsWith("agent init")) this.hosts = [host];
    if (line.startsWith("agent join")) this.hosts.push(host);
    return this.#output;
  }

  agent(words: string): Promise<string> {
    return run(this.server, `agent ${words}`);
  }

  deploy(file: string, flags = ""): Promise<Outcome> {
    this.server.write("/root/compose.yaml", file);
    return attempt(this.server, `agent deploy compose.yaml ${flags}`);
  }

  async allAreUp(): Promise<void> {
    await until("all hosts are up", async () => {
      const { hosts, machines }: AgentStatus = await call(this.server, "/argosy/v1/status");
      const live = machines.filter(({ state }) => state === "live");
      return hosts!.every(({ state }) => state === "up") && live.length === this.hosts.length;
    });
  }

  volume(id = "db.shop/data"): Promise<VolumeView> {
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
    if ((await this.volume()).host !== host.name)
      await this.agent(`volume move db.shop/data --to ${host.name}`);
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
    const hosts = [...new Set(words)].filter((word) => /^h\d$/.test(word)).map((name) => this.host(name));
    switch (verb) {
      case "rows":
        return this.checkRows();
      case "mark":
        return this.rows.mark();
      case "back":
        return this.agent(words.includes("all") ? "backup run" : "volume backup db.shop/data");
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
