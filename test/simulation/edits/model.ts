/**
 * Checks the three promises of docs/guide/volumes.md. It imports nothing from the product, and knows only the files, the responses, and
 * the tokens that each process found in its directories. A process appends its ID to each writable mount when it starts, and `ID.end`
 * when it stops. All exceptions to the promises are in exemptions.ts.
 */
import { type ProcessEvent, type Result, type SecretStatus, type Start, Violation } from "./events.ts";
import { exemptions } from "./exemptions.ts";
import { ImageModel } from "./image-model.ts";
import { isImageVolume } from "./image-volumes.ts";
import { PathModel } from "./path-model.ts";
import { ProjectModel } from "./project-model.ts";
import { SecretModel } from "./secret-model.ts";
import { ServedModel } from "./served-model.ts";
import {
  activePart,
  type Command,
  type ComposeFile,
  isPath,
  type Mount,
  mountText,
  projectOf,
  type Service,
  type Sharing,
  scales,
  sourcesOf,
  writes,
} from "./steps.ts";

interface Directory {
  /** What the next process must find. A restore replaces the array, so a writer on a lost host no longer adds to it. */
  tokens: string[];
  /** The contents that moves and restores have replaced. */
  readonly copies: string[][];
  /** What a restore may have put there, until a process has looked. */
  restored: string[][] | null;
  /** Its contents at each backup. */
  readonly backups: string[][];
  /** Nothing was written while the backups in `restored` ran. */
  isExact?: boolean;
}

interface Volume {
  /** Both, while a deploy changes the kind or if it is unknown which deploy created the volume. None for a host path without data. */
  kinds: Set<Sharing>;
  readonly directories: Map<number, Directory>;
  /** The groups of services that a deployed file has made its writers. */
  readonly writers: string[][];
  /** The services that mount this host path, but need not run on the host that has its data. */
  readonly unbound: Set<string>;
  /** The services whose later slots cannot run on the host of this path. */
  readonly spread: Set<string>;
}

const hasData = ({ directories }: Volume): boolean =>
  directories
    .values()
    .some(({ tokens, restored }) => (restored ?? [tokens]).every(({ length }) => length > 0));
const isSame = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((each) => b.includes(each));

function parseId(id: string): { owner: string; source: string; slot: number } {
  const [, owner, source, slot = 1] = /^([^/:]+)[/:]([^@]+)(?:@(\d+))?$/.exec(id)!;
  return { owner: owner!, source: source!, slot: Number(slot) };
}

export class Model {
  /** The last file that was deployed successfully, and all that were accepted. */
  file: ComposeFile | null = null;
  readonly files: ComposeFile[] = [];
  /** What should run, by full name. */
  readonly services = new Map<string, Service>();
  readonly previous = new Map<string, Service>();
  readonly projects = new ProjectModel(this.services);
  readonly secrets = new SecretModel();
  drained: string | null = null;
  /** A lost host has left a restore or a removal unfinished, and the user has to act. */
  needsUser = false;
  /** By the mounts of a version. A rollback undoes a change of Sharing, and an orphan does not get it. */
  readonly #kindsWhenDeployed = new Map<Service["mounts"], (readonly [Volume, Sharing])[]>();
  #hadFault = false;
  readonly #images = new ImageModel();
  readonly #paths = new PathModel();
  readonly #served = new ServedModel();
  readonly #versions = new Map<string, number>();
  readonly #volumes = new Map<string, Volume>();
  readonly #running = new Map<string, Start & { readonly outputs: string[][] }>();
  /** Each token, with the number of directories that it was written to. */
  readonly #written = new Map<string, number>();
  /** The most replicas that each service has had. */
  readonly #replicasMax = new Map<string, number>();

  volume(service: string, source: string): Volume {
    const key = `${projectOf(service)} ${source}`;
    if (!this.#volumes.has(key))
      this.#volumes.set(key, {
        kinds: new Set(),
        directories: new Map(),
        writers: [],
        unbound: new Set(),
        spread: new Set(),
      });
    return this.#volumes.get(key)!;
  }

  /** `events` are those since the command began. */
  apply(command: Command, result: Result, events: readonly ProcessEvent[], hasFault = false): void {
    if (command.type === "restore") this.#checkRestore(command, result.volumes ?? [], hasFault);
    this.#hadFault ||= hasFault;
    if (command.leavesData && result.outcome !== "refused") {
      this.#served.forget(() => true);
      this.#paths.forget(() => true);
      this.#images.forget(() => true);
    }
    const removed = this.#removedBy(command, result);
    const goals = result.outcome === "refused" ? undefined : this.goalsOf(command, result.changes?.[0]?.name);
    if (command.type === "deploy")
      this.#images.forget(({ service }) => goals?.get(service)?.hasCache === true);
    const finish = result.outcome === "refused" ? undefined : this.#begin(command, result);
    this.#paths.isExcused = command.leavesData === true;
    this.observe(events, hasFault);
    this.#paths.isExcused = false;
    finish?.();
    for (const name of removed) {
      for (const map of [this.services, this.previous, this.#versions]) map.delete(name);
      this.projects.recordRemoval(name, command.type === "deploy");
      this.#images.forget(({ service }) => service === name);
      this.#served.forget(({ service }) => service === name);
      // The removal is the user's word for the later slots, whose path may return as a shared one.
      this.#paths.forget(({ last }) => last.service === name && last.slot > 1);
    }
    if (command.type === "project remove" && command.deletesVolumes)
      this.#deleteVolumes(command.project, result);
  }

  /** A new value makes new versions, which may come long after the command. */
  observeSecret(status: SecretStatus | undefined): void {
    if (!status) return;
    this.secrets.current = status.current;
    for (const [name, version] of status.rolled) {
      if (!this.services.has(name) || version === this.#versions.get(name)) continue;
      this.previous.set(name, this.services.get(name)!);
      this.#versions.set(name, version);
    }
  }

  #deleteVolumes(project: string, { outcome }: Result): void {
    if (outcome === "refused") return;
    this.needsUser = outcome === "failed";
    this.#paths.forget(({ last }) => projectOf(last.service) === project);
    for (const key of this.#volumes.keys()) if (key.startsWith(`${project} `)) this.#volumes.delete(key);
    for (const token of this.#written.keys()) if (token.includes(`.${project}-`)) this.#written.delete(token);
  }

  #updatedBy({ changes = [] }: Result): string[] {
    return changes.flatMap(({ name, version }) => (version === this.#versions.get(name) ? [] : name));
  }

  #removedBy(
    command: Command,
    { outcome, changes, removed = [], orphans = removed }: Result,
  ): readonly string[] {
    if (outcome !== "done") return [];
    if (command.type === "remove") return command.services;
    if (command.type === "project remove") return this.projects.namesIn(command.project);
    if (command.type === "project rollback")
      return this.projects.lastDeploy(command.project).flatMap(({ name, before }) => (before ? [] : name));
    if (command.type !== "deploy" || !command.prune) return [];
    const project = projectOf(changes![0]!.name);
    // The default project may hold other applications.
    return (project === "default" ? orphans : this.projects.namesIn(project)).filter(
      (name) => !command.file.services.some((each) => each.name === name.split(".")[0]),
    );
  }

  observe(events: readonly ProcessEvent[], hasFault = false): void {
    this.#hadFault ||= hasFault;
    for (const event of events) {
      if (event.type === "start") {
        this.#paths.observe(event);
        this.#served.observe(event);
        const outputs = event.mounts.flatMap((mount) => {
          if (!mount.readOnly) this.#checkOneWriter(event, mount);
          const tokens = this.#checkData(event, mount, events);
          return mount.readOnly ? [] : [tokens];
        });
        this.#running.set(event.id, { ...event, outputs });
      }
      const { outputs } = this.#running.get(event.id)!;
      if (event.type !== "start") this.#running.delete(event.id);
      if (event.type === "kill") continue;
      const token = event.type === "start" ? event.id : `${event.id}.end`;
      for (const tokens of outputs) tokens.push(token);
      this.#written.set(token, outputs.length);
    }
    // The replicas of a failed version have stopped by now.
    for (const start of hasFault ? [] : this.#running.values()) this.#images.observe(start);
  }

  /** `tokens` are those in all directories of all hosts. */
  checkNothingDeleted(tokens: readonly string[]): void {
    const found = Map.groupBy(tokens, (token) => token);
    for (const [token, count] of this.#written)
      if ((found.get(token)?.length ?? 0) < count)
        throw new Violation("data deleted", `no host has ${token}`);
  }

  /** For a cluster that has settled with all hosts up. */
  checkRunning(ports: readonly string[] = []): void {
    const published = [...this.services].flatMap(([name, { port }]) => (port ? `${port} ${name}` : []));
    if (!isSame(published, ports))
      throw new Violation("wrong ports", `wanted [${published}]; found [${ports}]`);
    for (const start of this.#running.values()) this.secrets.check(start, this.drained !== null);
    const text = (name: string, slot: number, mounts: readonly Mount[]): string =>
      `${name} #${slot} [${mounts.map(mountText).sort()}]`;
    const wanted = [...this.services].flatMap(([name, { isJob, replicas, mounts }]) =>
      Array.from({ length: isJob ? 0 : replicas }, (_, index) => text(name, index + 1, mounts)),
    );
    const running = [...this.#running.values()].map(({ service, slot, mounts }) =>
      text(service, slot, mounts),
    );
    for (const [name, service] of this.services) {
      if (!exemptions.drainedMember.applies(service, this.drained)) continue;
      const absent = wanted.find((each) => each.startsWith(`${name} `) && !running.includes(each));
      if (!absent) continue;
      running.push(absent);
      for (const { service: other, slot, mounts } of this.#running.values())
        if (other === name && slot > service.replicas) wanted.push(text(name, slot, mounts));
    }
    if (!isSame(wanted, running))
      throw new Violation(
        "wrong replicas",
        `wanted ${wanted.sort().join(", ")}; found ${running.sort().join(", ")}`,
      );
    const isShared = (service: string, source: string): boolean =>
      this.volume(service, source).kinds.has("shared");
    this.#served.check([...this.#running.values()], this.services, isShared);
  }

  /** Returns what to record once the command's events are checked. */
  #begin(command: Command, result: Result): (() => void) | undefined {
    if (command.type === "deploy") return this.#deploy(command, result);
    if (command.type === "backup") return void this.#backUp();
    if ("host" in command) this.drained = command.type === "drain" ? command.host : null;
    for (const id of result.volumes ?? []) this.#replace(id, command);
    const { projects } = this;
    const goals = this.goalsOf(command);
    if (command.type === "project rollback" && result.outcome === "done")
      projects.recordRollback(command.project);
    if (command.type === "project stop") projects.stopped.add(command.project);
    if (command.type === "project start") projects.stopped.delete(command.project);
    for (const [name, goal] of goals) {
      const before = this.services.get(name);
      if (exemptions.sharingOfVersion.applies(command)) this.#allowKindsOf(goal.mounts);

      this.#change(name, goal, result, scales(command.type));
      if (scales(command.type) && goal.replicas > 0) projects.stoppedFrom.delete(name);
      if (command.type === "project stop") projects.stoppedFrom.set(name, before!.replicas);
    }
    return undefined;
  }

  #allowKindsOf(mounts: Service["mounts"]): void {
    for (const [volume, kind] of this.#kindsWhenDeployed.get(mounts) ?? [])
      if (volume.kinds.size > 0) volume.kinds.add(kind);
  }

  #backUp(): void {
    for (const { directories } of this.#volumes.values())
      for (const { backups, restored, tokens } of directories.values())
        backups.push(...(restored ?? [[...tokens]]));
  }

  /** The services as the command wants them, by full name. Those of a file are in the project of `sibling`. */
  goalsOf(command: Command, sibling = ""): Map<string, Service> {
    if (command.type === "deploy")
      return new Map(
        activePart(command.file).services.map((each) => [sibling.replace(/^[^.]*/, each.name), each]),
      );
    if ("service" in command) return new Map([[command.service, this.#goalOf(command)]]);
    return "project" in command ? this.projects.goalsOf(command.type, command.project) : new Map();
  }

  #goalOf(command: Extract<Command, { service: string }>): Service {
    const present = this.services.get(command.service)!;
    const { replicas } = command.type === "scale" ? command : present;
    return { ...((command.type === "rollback" && this.previous.get(command.service)) || present), replicas };
  }

  /** Scaling is never rolled back. */
  #change(name: string, service: Service, result: Result, isFinal = false): void {
    const { changes = [] } = result;
    const change = changes.find((each) => each.name === name);
    const before = this.services.get(name);
    const isPerReplica = (source: string): boolean => this.volume(name, source).kinds.has("per-replica");
    for (const { source } of service.mounts)
      if (exemptions.spreadReplicas.applies(source, service, isPerReplica))
        this.volume(name, source).spread.add(name);
      else if (result.outcome === "done") this.volume(name, source).spread.delete(name);
    this.#replicasMax.set(name, Math.max(service.replicas, this.#replicasMax.get(name) ?? 0));
    if (result.outcome !== "done" && !isFinal) return;
    const version = change?.version ?? this.#versions.get(name)!;
    if (before && version !== this.#versions.get(name)) this.previous.set(name, before);
    this.#versions.set(name, version);
    this.services.set(name, service);
    const losesSlots = service.replicas === 0 || service.hasPrimary;
    if (losesSlots)
      this.#served.forget((last) => last.service === name && last.slot > Math.max(1, service.replicas));
    // served-model.ts checks whether a slot may go.
    if (service.replicas > 0)
      this.#paths.forget(({ last }) => last.service === name && last.slot > service.replicas);
  }

  #recordDeploy(command: Command, result: Result): void {
    const names = result.changes!.map(({ name }) => name);
    const [goals, pruned] = [this.goalsOf(command, names[0]), this.#removedBy(command, result)];
    for (const name of names)
      if (!goals.has(name) && !pruned.includes(name))
        goals.set(name, { ...this.services.get(name)!, replicas: 0 });
    this.projects.recordDeploy(projectOf(names[0]!), goals, this.#updatedBy(result), pruned);
  }

  #deploy(command: Extract<Command, { type: "deploy" }>, result: Result): () => void {
    const { file: whole, prune } = command;
    const file = activePart(whole);
    const names = result.changes!.map(({ name }) => name);
    const fullName = ({ name }: Service): string => names.find((each) => each.split(".")[0] === name)!;
    const isDone = result.outcome === "done";
    if (isDone) this.#recordDeploy(command, result);
    const finalKinds = new Map<Volume, Set<Sharing>>();
    const werePlain = new Set(
      sourcesOf(file.services).filter((source) => this.volume(names[0]!, source).kinds.size === 0),
    );
    const isBound = (service: Service, source: string): boolean =>
      !this.volume(names[0]!, source).unbound.has(fullName(service)) &&
      [service, this.services.get(fullName(service))].every(
        (each) => each && sourcesOf([each]).includes(source),
      );
    const earlierUsers = new Map(
      sourcesOf(file.services).map((source) => [
        source,
        file.services.filter((each) => isBound(each, source)),
      ]),
    );
    const isOwn = (source: string): boolean => kindIn(file, source) === "per-replica";
    const isApart = (service: Service, source: string): boolean =>
      exemptions.newUserBesideSpread.applies(source, service, earlierUsers.get(source)!, isOwn) ||
      exemptions.besideMembers.applies(source, service, file);
    this.files.push(file);
    for (const source of sourcesOf(file.services)) {
      const volume = this.volume(names[0]!, source);
      const kind = kindIn(
        { ...file, services: file.services.filter((each) => !isApart(each, source)) },
        source,
      );
      const inactive = this.projects
        .namesIn(projectOf(names[0]!))
        .filter((name) => exemptions.inactiveProfile.applies(this.services.get(name)!, source, whole));
      volume.writers.push([
        ...file.services.filter((each) => writes(each, source)).map(fullName),
        ...inactive,
      ]);
      if (exemptions.readMembers.applies(source, file) && (kind || volume.kinds.size > 0))
        volume.kinds.add("per-replica");
      // Readers alone all see the directory of slot 1.
      if (isPath(source) && volume.kinds.size > 0 && !file.services.some((each) => writes(each, source)))
        volume.kinds.add("shared");
      if (!kind) continue;
      if (file.sharing[source] || (isPath(source) && kind === "shared")) {
        if (isDone || hasData(volume))
          finalKinds.set(
            volume,
            new Set(
              isDone
                ? [
                    kind,
                    ...(isPath(source) &&
                    this.files.some((each) => exemptions.readMembers.applies(source, each))
                      ? ["per-replica" as const]
                      : []),
                  ]
                : volume.kinds,
            ),
          );
        volume.kinds.add(kind);
      } else if (volume.directories.size === 0) volume.kinds.add(kind);
    }
    for (const service of file.services) {
      const mounts = [...service.mounts];
      const volumes = mounts.map(({ source }) => this.volume(fullName(service), source));
      for (const { source } of mounts) {
        const { kinds, unbound } = this.volume(fullName(service), source);
        const isExempt =
          isApart(service, source) ||
          (isDone && exemptions.earlierFile.applies(source, { isVolume: kinds.size > 0 }));
        if (isExempt) unbound.add(fullName(service));
        else if (isDone) unbound.delete(fullName(service));
      }
      this.#kindsWhenDeployed.set(
        mounts,
        volumes.flatMap((volume) =>
          [...(finalKinds.get(volume) ?? (volume.kinds.size > 0 ? volume.kinds : ["per-replica"]))].map(
            (kind) => [volume, kind] as const,
          ),
        ),
      );
      this.#change(fullName(service), { ...service, mounts }, result);
    }
    for (const name of isDone ? names : []) {
      this.projects.stoppedFrom.delete(name);
      const orphan = !file.services.some((each) => fullName(each) === name) && this.services.get(name);
      if (!orphan) continue;
      if (!prune && !sourcesOf(file.services).some((source) => sourcesOf([orphan]).includes(source)))
        throw new Violation(
          "wrong replicas",
          `${name} was stopped, although the file needs none of its volumes`,
        );
      this.services.set(name, { ...orphan, replicas: 0 });
      this.#served.forget((last) => last.service === name && last.slot > 1);
    }
    if (isDone) this.file = whole;
    return () => {
      for (const [volume, kinds] of finalKinds) volume.kinds = kinds;
      // A service of an inactive profile keeps its version, and so that version's sharing.
      for (const { name, mounts } of this.services.values())
        if (whole.services.some((each) => each.name === name && !file.services.includes(each)))
          this.#allowKindsOf(mounts);
      for (const source of isDone ? [] : sourcesOf(file.services)) {
        const volume = this.volume(names[0]!, source);
        const wasMounted = volume.directories.size > 0;
        const hadOnlyPlainUsers = werePlain.has(source) && volume.unbound.size > 0;
        if (!exemptions.failedDeploy.applies(source, { wasMounted, hadOnlyPlainUsers })) continue;
        volume.kinds.clear();
        volume.directories.clear();
      }
    };
  }

  /** `ids` are the volumes that the product says it replaces. */
  #checkRestore(
    command: Extract<Command, { type: "restore" }>,
    ids: readonly string[],
    hasFault: boolean,
  ): void {
    const groups = this.files.flatMap(({ services }) =>
      services.map((each) => sourcesOf([each]).filter((source) => hasFault || writes(each, source))),
    );
    const together = new Set([parseId(command.volume).source]);
    for (const source of together)
      for (const other of groups.filter((group) => group.includes(source)).flat()) together.add(other);
    for (const id of ids) {
      const { owner, source } = parseId(id);
      const isOfWriter =
        isImageVolume(source) &&
        this.files.some(({ services }) =>
          services.some(
            (each) =>
              owner.split(".")[0] === each.name && sourcesOf([each]).some((other) => together.has(other)),
          ),
        );
      const isMountedTogether = together.has(source) || isOfWriter;
      if (!exemptions.restoredVolume.applies(id, command, { isMountedTogether, hasFault }))
        throw new Violation("data replaced", `the restore of ${command.volume} also replaces ${id}`);
    }
    this.needsUser = exemptions.pathOnLostHost.applies(
      ids.map((id) => parseId(id).source),
      { hasFault },
    );
  }

  #replace(id: string, command: Command): void {
    const { owner, source, slot } = parseId(id);
    this.#paths.forget((loss) => loss.source === source && projectOf(loss.last.service) === projectOf(owner));
    if (command.type === "restore" && isImageVolume(source))
      this.#images.forget(({ service }) => service === owner);
    if (command.type === "restore")
      this.#served.forget(({ mounts }) => mounts.some((each) => each.source === source));
    const directory = this.#directory(this.volume(owner, source), slot);
    if (command.type === "restore") directory.isExact = command.copy === "backup" && !this.#hadFault;
    directory.copies.push(...(directory.restored ?? [[...directory.tokens], directory.tokens]));
    if (command.type === "restore")
      directory.restored =
        command.copy === null ? [[]] : [...directory[command.copy === "backup" ? "backups" : "copies"]];
  }

  #directory({ directories }: Volume, number: number): Directory {
    if (!directories.has(number))
      directories.set(number, { tokens: [], backups: [], copies: [], restored: null });
    return directories.get(number)!;
  }

  #checkOneWriter(start: Start, { source, found }: Start["mounts"][number]): void {
    const { kinds, writers } = this.volume(start.service, source);
    for (const other of kinds.size > 0 ? this.#running.values() : []) {
      if (other.host !== start.host || !found.includes(other.id)) continue;
      const isStated = this.files.some(({ sharing }) => sharing[source] === "shared");
      if (other.service === start.service && start.isMember && other.isMember && !isStated)
        throw new Violation(
          "members share a directory",
          `${start.id} started on ${source} beside ${other.id}`,
        );
      const isAllowed =
        other.service === start.service
          ? exemptions.sharedVolume.applies(start.slot, other.slot, { isShared: kinds.has("shared") }) ||
            exemptions.replicasOnPath.applies(source, this.#replicasMax.get(start.service)!, {
              isSameSlot: start.slot === other.slot,
            })
          : exemptions.writersOfOneFile.applies(start.service, other.service, writers);
      if (!isAllowed)
        throw new Violation("two writers", `${start.id} started on ${source} beside ${other.id}`);
    }
  }

  /** Returns the tokens of the directory that the process should have. */
  #checkData(
    start: Start,
    { source, found }: Start["mounts"][number],
    events: readonly ProcessEvent[],
  ): string[] {
    const { id, service, slot, host } = start;
    const volume = this.volume(service, source);
    if (volume.kinds.size === 0) return [];
    if (volume.unbound.has(service)) return [];
    const numbers = [...volume.kinds].map((kind) => (kind === "shared" ? 1 : slot)).sort();
    if (volume.spread.has(service) && !numbers.includes(slot)) numbers.push(slot);
    // Two empty directories look alike, but only replicas on one host can share one.
    const isFirstSlot = (other: ProcessEvent): other is Start =>
      other.type === "start" &&
      other.service === service &&
      other.slot === 1 &&
      other.mounts.some((each) => each.source === source);
    if (numbers.length > 1 && [...events, ...this.#running.values()].find(isFirstSlot)?.host !== host)
      numbers.reverse();
    const index = events.findIndex((each) => each.id === id);
    const mayPrecedeRestore = exemptions.startBeforeRestore.applies({
      hadFault: this.#hadFault,
      wasStopped: events.slice(0, index).some((each) => each.type === "stop" && found.includes(each.id)),
      startsAgain: events
        .slice(index + 1)
        .some((each) => each.type === "start" && each.service === service && each.slot === slot),
    });
    for (const number of numbers) {
      const directory = this.#directory(volume, number);
      // A backup of a host path also has what other applications wrote there.
      const isWithForeign = (copy: readonly string[]): boolean =>
        exemptions.foreignData.applies(source) &&
        copy.length > 0 &&
        copy.every((each) => found.includes(each));
      const isRestored = (copy: readonly string[]): boolean => isSame(copy, found) || isWithForeign(copy);
      if (directory.isExact && directory.restored?.some(isRestored) === false) continue;
      const isOld = mayPrecedeRestore && isSame(directory.tokens, found);
      // A kept copy also has the tokens that were written while its task ran.
      if (
        !isOld &&
        directory.restored?.some(
          (copy) => isWithForeign(copy) || isSame(copy, found.slice(0, copy.length || undefined)),
        )
      ) {
        directory.restored = null;
        directory.tokens = [...found];
      }
      const { tokens } = directory;
      if (!tokens.every((token) => found.includes(token))) continue;
      if (found.length !== tokens.length && !exemptions.foreignData.applies(source)) continue;
      return exemptions.laterSlot.applies(source, number, start) ? [] : tokens;
    }
    const { tokens } = this.#directory(volume, numbers[0]!);
    throw new Violation(
      found.length === 0 ? "empty start" : "wrong data",
      `${id} in slot ${slot} found [${found}] in ${source} on ${host}, and not [${tokens}]`,
    );
  }
}

/** The kind that a volume gets if this file creates it. Null for a host path in which no service keeps data. */
export function kindIn({ services, sharing }: ComposeFile, source: string): Sharing | null {
  const users = services.filter(({ mounts }) => mounts.some((mount) => mount.source === source));
  if (exemptions.plainPath.applies(source, users, sharing[source])) return null;
  const isOfJob = isPath(source) && users.some(({ isJob }) => isJob);
  return sharing[source] ?? (users.length > 1 || isOfJob ? "shared" : "per-replica");
}
