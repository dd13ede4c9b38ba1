/**
 * Deploys, scales and moves services with data during the faults. Each replica writes rows, and the three rules are checked on them:
 *
 * 1. Two replicas of one service never have the same directory at once.
 * 2. A replica never starts on an empty directory, an outdated copy or another instance's data, unless a command asked for that.
 * 3. The latest rows of every volume stay on some disk until a command removes that volume.
 */
import { gateVerdict } from "../../../src/apps/replicas/driver/core/volume-gate.ts";
import { Catalog } from "../../../src/apps/rollout/controller/core/catalog.ts";
import { settingsOf } from "../../../src/apps/spec/model/replica-unit.ts";
import { isRunning, nameOfMount, volumeId } from "../../../src/apps/spec/model/volumes.ts";
import { parseUnitFile } from "../../../src/units/core/unit-file.ts";
import { FakeDisks, type Files } from "../../support/fake-volume-hosts.ts";
import { send } from "../../support/leader-commands.ts";
import type { DeployerModules } from "./deployer.ts";
import type { Host, Life } from "./host.ts";

type Call = (what: string, call: (life: Life) => Promise<unknown>) => void;

const mount = (source: string, more = {}) => ({ source, target: "/data", readOnly: false, ...more });
const shared = { volumes: [mount("files", { owner: "left" })] };

export const dataServices = {
  disk: { bound: 0, spec: { volumes: [mount("data", { sharing: "per-replica" })] } },
  path: { bound: 0, spec: { volumes: [mount("/srv")] } },
  left: { bound: 0, spec: shared },
  right: { bound: 0, spec: shared },
};

interface Writer {
  readonly host: Host;
  readonly unit: string;
  readonly id: string;
  readonly files: Files;
}

/** The data that began with one empty directory. Its first row names it. */
interface Lineage {
  id: string;
  rows: number;
  /** A record has said that it has data, or its service was deployed. Before that, a failed first deploy may leave it behind. */
  isRecorded: boolean;
  isRemovable: boolean;
}

export class VolumeChecker {
  readonly #modules: DeployerModules;
  readonly #call: Call;
  readonly #writers = new Set<Writer>();
  readonly #lineages = new Map<string, Lineage>();
  /** By volume: how many requested resets and removals have not yet led to an empty start. */
  readonly #emptyStarts = new Map<string, number>();
  readonly disks: FakeDisks;
  readonly counts = { volumeMoves: 0, volumeWaits: 0 };

  constructor(modules: DeployerModules, call: Call) {
    this.#modules = modules;
    this.#call = call;
    this.disks = new FakeDisks({
      registryOf: (machine) => modules.hosts.find(({ name }) => name === machine)!.life!.units!.view.registry,
      isInUse: (_machine, files) => this.#running().some((writer) => writer.files === files),
    });
  }

  act(): void {
    const { random } = this.#modules;
    const choice = random.below(12);
    const id = random.pick(["disk/data", "disk/data", "disk/data@2", "left/files"]);
    const allowEmptyStart = (id: string) => this.#emptyStarts.set(id, (this.#emptyStarts.get(id) ?? 0) + 1);
    if (choice < 6)
      this.#call(`move ${id}`, (life) => send(life.volumes, "POST /volumes/:id/move", { params: { id } }));
    else if (choice < 9)
      this.#call("scale disk", (life) =>
        send(life.services, "POST /services/:name/scale", {
          params: { name: "disk" },
          body: { replicas: random.below(3), leaveData: true },
        }),
      );
    else if (choice < 10) {
      allowEmptyStart(id);
      this.#call(`reset ${id}`, (life) => send(life.volumes, "POST /volumes/:id/reset", { params: { id } }));
    } else if (choice < 11) {
      const second = "disk/data@2";
      this.#call(`remove ${second}`, async (life) => {
        await remove(life, second, {});
        allowEmptyStart(second);
        for (const lineage of this.#lineages.values()) lineage.isRemovable ||= lineage.id === second;
        await remove(life, second, { confirm: second });
      });
    } else
      this.#call(`remove a copy of ${id}`, async (life) => {
        const copy = (
          await send(life.volumes, "GET /volumes/:id", { params: { id }, query: { measure: "true" } })
        ).copies.find(({ cause }) => cause === "move");
        if (copy) await remove(life, id, { confirm: id, copy: String(copy.id) });
      });
    this.#checkNothingLost();
  }

  /** What the real host decides before a launch. False if the replica has to wait. */
  admit(host: Host, unit: string): boolean {
    const registry = host.life?.units?.view.registry;
    const unitOf = (name: string) => {
      const options = parseUnitFile(host.unitHost.units.get(name)?.text ?? "");
      return { name, options, settings: settingsOf(options)! };
    };
    const own = unitOf(unit);
    const [first] = own.settings?.volumes ?? [];
    if (!first) return true;
    if (!registry) return false;
    const others = this.#running().filter((writer) => writer.host === host && writer.unit !== unit);
    const view = { machine: host.name, registry, isSoleWriter: () => true };
    const verdict = gateVerdict(
      own,
      others.map((other) => unitOf(other.unit)),
      view,
    );
    const name = nameOfMount(own.settings.service, first);
    const files = verdict.type === "wait" ? verdict.problem : this.disks.mount(host.name, name);
    if (typeof files === "string" || verdict.type === "wait") {
      this.counts.volumeWaits++;
      return false;
    }
    for (const writer of this.#writers) if (writer.unit === unit) this.#writers.delete(writer);
    this.#writers.add({ host, unit, files, id: volumeId(verdict.volumes[0] ?? name) });
    return true;
  }

  #running(): Writer[] {
    return [...this.#writers].filter(({ host, unit }) => host.unitHost.running(unit));
  }

  /** Each running replica on the host writes a row. */
  write(host: Host): void {
    const { violate } = this.#modules;
    const writers = this.#running().filter((writer) => writer.host === host);
    // A one-off replica may run beside its service only on the volume that two services share.
    const isGuest = ({ unit }: Writer): boolean =>
      unit.startsWith("left@") && host.unitHost.units.get(unit).text.includes("\nOneOff=plain");
    for (const writer of writers) {
      const { unit, id, files } = writer;
      const [service] = unit.split("@");
      const rival = writers.find(
        (other) =>
          other !== writer &&
          other.files === files &&
          other.unit.startsWith(`${service}@`) &&
          !isGuest(other),
      );
      if (rival && !isGuest(writer)) violate(`${unit} and ${rival.unit} both write to ${id}`);
      if (files.rows.length === 0) this.#beginLineage(writer);
      const lineage = this.#lineages.get(files.rows[0]!)!;
      if (!lineage.isRecorded) lineage.id = id;
      if (lineage.id !== id) violate(`${unit} should have ${id}, and has the data of ${lineage.id}`);
      if (files.rows.length < lineage.rows)
        violate(`${unit} runs on ${files.rows.length} of the ${lineage.rows} rows of ${id}`);
      if (files.rows.at(-1) !== host.name && files.rows.length > 1) this.counts.volumeMoves++;
      lineage.rows = files.rows.push(host.name);
      if (lineage.isRecorded || !host.life?.units) continue;
      const records = this.disks.recordsOn(host.name, id.split(/[/:]/)[0]);
      const isDeployed =
        id.startsWith("path:") && new Catalog(host.life.units.view.registry).state("path")?.stable;
      lineage.isRecorded =
        !!isDeployed || records.some((volume) => volumeId(volume) === id && volume.hasData);
    }
  }

  #beginLineage({ unit, id, files }: Writer): void {
    const allowed = this.#emptyStarts.get(id) ?? 0;
    const hasEarlier = [...this.#lineages.values()].some(
      (lineage) => lineage.id === id && lineage.isRecorded,
    );
    if (hasEarlier && allowed === 0)
      this.#modules.violate(`${unit} starts on an empty ${id}, which has data`);
    if (hasEarlier) this.#emptyStarts.set(id, allowed - 1);
    files.rows.push(`${this.#lineages.size}`);
    this.#lineages.set(files.rows[0]!, { id, rows: 1, isRecorded: false, isRemovable: false });
  }

  #checkNothingLost(): void {
    const all = this.disks.all();
    for (const [first, { id, rows, isRemovable }] of this.#lineages)
      if (!isRemovable && !all.some((files) => files.rows[0] === first && files.rows.length === rows))
        this.#modules.violate(`no host has all ${rows} rows of ${id} any more`);
  }

  /** What has not come to rest after the faults; null when everything has. */
  problem(registry): string | null {
    this.#checkNothingLost();
    const catalog = new Catalog(registry);
    const busy = catalog.allVolumes().find(({ task }) => isRunning(task));
    if (busy) return `the ${busy.task!.kind} of ${volumeId(busy)} has not ended`;
    const running = this.#running();
    const ids = running.flatMap(({ unit, id }) => (unit.startsWith("disk@") ? id : [])).sort();
    if (ids.length > 0 && ids[0] !== "disk/data") return `disk runs on ${ids}, and not on its first volume`;
    const sharing = new Set(running.filter(({ id }) => id.startsWith("left/")).map(({ files }) => files));
    return sharing.size > 1 ? "left and right have different directories" : null;
  }
}

function remove(life: Life, id: string, query: object): Promise<unknown> {
  return send(life.volumes, "DELETE /volumes/:id", { params: { id }, query });
}
