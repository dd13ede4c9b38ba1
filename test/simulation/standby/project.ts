/** A project with a standby on the hosts of ../edits/world.ts. Its replicas write rows all the time, and every write checks the rules. */
import { mkdirSync, writeFileSync } from "node:fs";
import { standbyTimings } from "../../../src/apps/data/volumes/standby/core/plan.ts";
import { pooledVolumes } from "../../../src/apps/data/volumes/standby/core/project.ts";
import { readServiceFiles } from "../../../src/apps/spec/formats/read.ts";
import { nameOfMount, volumeId } from "../../../src/apps/spec/model/volumes.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { ServiceError } from "../../../src/cluster/records/core/service-error.ts";
import { writeMetadata } from "../../../src/units/core/registry-writes.ts";
import { drainingKey } from "../../../src/units/core/report.ts";
import type { Files } from "../../support/fake-volume-hosts.ts";
import { Violation } from "../edits/events.ts";
import { ttlMs } from "../edits/host.ts";
import { World } from "../edits/world.ts";

export interface File {
  /** The value of the top-level x-argosy. */
  readonly line: string;
  readonly release?: number | "broken";
  /** Each has a volume of its own name. */
  readonly services?: readonly string[];
  /** More named volumes. */
  readonly volumes?: readonly string[];
  /** More lines below `services`. */
  readonly more?: string;
  readonly project?: string;
  /** `web` has a route, and depends on `db`. */
  readonly isRouted?: boolean;
}

interface Row {
  readonly text: string;
  readonly time: number;
  /** The user or a reported failover has given it up. */
  isGivenUp: boolean;
}

const writeMs = 1000;

export class Project {
  readonly world = new World();
  readonly log: string[] = [];
  /** By volume ID, the writes that were acknowledged, and the directories that have taken them. */
  readonly #volumes = new Map<string, { rows: Row[]; directories: Files[] }>();
  readonly #root: string;
  #violation: Violation | null = null;
  #failoverAt = 0;
  #hadCopy = false;
  /** By volume ID, the time to which the user has asked to return. */
  readonly rewinds = new Map<string, number>();
  /** The user has accepted a copy of any age. */
  isPromoting = false;
  isWriting = true;

  constructor(root: string) {
    this.#root = root;
  }

  static async start(
    root: string,
    images?: World["images"],
    prepare?: (world: World) => void,
  ): Promise<Project> {
    const project = new Project(root);
    const { world } = project;
    world.images = images;
    prepare?.(world);
    world.electLeader();
    await null;
    await world.run(sleep(world.clock, 1000));
    const tick = (): void => {
      try {
        project.#check();
      } catch (error) {
        project.#violation ??= error;
      }
      world.clock.agenda.at(world.clock.now() + writeMs, tick);
    };
    tick();
    await project.pass(3000);
    return project;
  }

  get catalog() {
    return this.world.controller.cluster.catalog;
  }

  get record() {
    return this.catalog.standby("shop");
  }

  get primary() {
    return this.world.host(this.record!.primary);
  }

  get standby() {
    return this.world.host(this.record!.standby!);
  }

  async pass(ms: number): Promise<void> {
    await this.world.run(sleep(this.world.clock, ms));
    if (this.#violation) throw this.#violation;
  }

  /** Returns the response, or the text of the refusal. */
  async command(name: string, send: () => Promise<unknown>) {
    const { world } = this;
    const result = await world
      .run(world.controller.ready.then(send))
      .catch((error) => (error instanceof ServiceError ? error.message : Promise.reject(error)));
    this.note(`${name}${typeof result === "string" ? `: ${result}` : ""}`);
    return result;
  }

  note(text: string): void {
    this.log.push(`${Math.round(this.world.clock.now() / 1000)} s: ${text}`);
  }

  async deploy(file: File, { isOldClient = false, services: operations = () => this.world.services } = {}) {
    const { line, release = 1, services = ["db", "web"], more = "", project = "shop" } = file;
    const routed = {
      db: ', ports: ["5432:5432"]',
      web: ', ports: ["8080:80"], depends_on: [db], x-argosy: { Route: "shop.test:80" }',
    };
    const blocks = services.map(
      (name) =>
        `  ${name}: { image: "box:${release}", volumes: ["${name}:/data"]${(file.isRouted && routed[name]) || ""} }\n`,
    );
    const text = `name: ${project}\nx-argosy: { ${isOldClient ? "" : line} }\nvolumes: { ${[...services, ...(file.volumes ?? [])].join(", ")} }\nservices:\n${blocks.join("")}${more}`;
    mkdirSync(`${this.#root}/${project}`, { recursive: true });
    writeFileSync(`${this.#root}/${project}/compose.yaml`, text);
    const { specs, application } = await readServiceFiles([`${this.#root}/${project}/compose.yaml`], {
      environment: {},
    });
    const sent = { ...application, prune: true, ...(isOldClient && { readsStandby: false }) };
    return this.command(`deploy ${JSON.stringify(file)}${isOldClient ? " without readsStandby" : ""}`, () =>
      operations().deploy(specs, false, {}, sent),
    );
  }

  drain(host, isDrained = true) {
    host.wake();
    const value = isDrained ? "true" : "";
    return this.command(`${isDrained ? "" : "un"}drain ${host.name}`, () =>
      this.world.store.txn(writeMetadata([{ machine: host.id, key: drainingKey, value }])),
    );
  }

  /** The hosts on which processes of the project write. */
  get writingHosts(): string[] {
    return this.world.hosts.filter(({ writers }) => writers.length > 0).map(({ name }) => name);
  }

  rowsOf(id: string): readonly Row[] {
    return this.#volumes.get(id)?.rows ?? [];
  }

  #check(): void {
    const { world, record } = this;
    const now = world.clock.wallMs();
    const { failover } = record ?? {};
    if (failover && failover.time !== this.#failoverAt) {
      this.#failoverAt = failover.time;
      this.note(
        `failover from ${failover.from} to ${failover.to}, losing ${failover.time - failover.lostSince} ms`,
      );
      const lost = [...this.#volumes.values()].flatMap(({ rows }) =>
        rows.filter(({ time }) => time >= failover.lostSince && time <= failover.time),
      );
      const span = Math.max(
        0,
        ...lost.filter((row) => !row.isGivenUp).map(({ time }) => time - failover.lostSince),
      );
      if (!this.isPromoting && span > standbyTimings.stale + ttlMs + 15_000)
        throw new Violation("stale copy", `a failover lost ${span} ms of writes without a command`);
      for (const row of lost) row.isGivenUp = true;
    }
    for (const host of this.isWriting ? world.hosts : [])
      for (const { settings, directories } of host.writers)
        for (const [index, mount] of settings.volumes.entries())
          if (settings.service.endsWith(".shop") && !settings.primary)
            this.#write(volumeId(nameOfMount(settings.service, mount)), directories[index]!, now, host.name);
    const hasPooled = pooledVolumes("shop", this.catalog).length > 0;
    const hasCopy = [...world.pools.pools].some(
      ([key, { snapshots }]) =>
        key.endsWith(" shop") && !key.startsWith(`${record?.primary}`) && snapshots.size > 0,
    );
    if (this.#hadCopy && hasPooled && !hasCopy)
      throw new Violation("last copy", "no second host has a snapshot");
    this.#hadCopy = hasPooled && hasCopy;
  }

  #write(id: string, files: Files, time: number, host: string): void {
    if (!this.#volumes.has(id)) this.#volumes.set(id, { rows: [], directories: [] });
    const { rows, directories } = this.#volumes.get(id)!;
    if (directories.at(-1) !== files) {
      if (directories.includes(files))
        throw new Violation("two generations", `${host} writes to a replaced ${id}`);
      directories.push(files);
      const present = new Set(files.rows);
      const from = this.rewinds.get(id) ?? Number.POSITIVE_INFINITY;
      const missing = rows.filter((row) => !row.isGivenUp && !present.has(row.text));
      // A promoted copy may be from before a restore, or lack a volume. The command says so.
      const silent = missing.find((row) => row.time < from && !this.isPromoting);
      if (silent) throw new Violation("step back", `${id} on ${host} lacks ${silent.text}`);
      for (const row of missing) row.isGivenUp = true;
    }
    const text = `${id} at ${time}`;
    files.rows.push(text);
    rows.push({ text, time, isGivenUp: false });
  }

  /** The user has deleted nothing, so a lost write must still be in a kept copy. */
  assertAllKept(): void {
    const kept = new Set(this.world.disks.all().flatMap(({ rows }) => rows));
    for (const { rows } of this.#volumes.values()) {
      const row = rows.find(({ text }) => !kept.has(text));
      if (row) throw new Violation("deleted", `no directory has ${row.text}`);
    }
  }
}
