/** Performs commands on the simulated cluster as the CLI does: it reads the file, sends it, and follows the operation. */
import { mkdirSync, writeFileSync } from "node:fs";
import { verdictOf } from "../../../src/apps/rollout/controller/core/views/verdict.ts";
import type { DeployResponse, ServiceChange } from "../../../src/apps/rollout/controller/core/views/views.ts";
import { isActive, type Operation } from "../../../src/apps/rollout/operations/core/records.ts";
import { ServiceFileError } from "../../../src/apps/spec/formats/problems.ts";
import { readServiceFiles } from "../../../src/apps/spec/formats/read.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { ServiceError } from "../../../src/cluster/records/core/service-error.ts";
import { writeMetadata } from "../../../src/units/core/registry-writes.ts";
import { drainingKey } from "../../../src/units/core/report.ts";
import type { Result } from "./events.ts";
import { allFeatures } from "./generator.ts";
import { imagesWithVolumes, isImageVolume } from "./image-volumes.ts";
import type { Driver } from "./sequence.ts";
import { type Command, composeText, exact, type Interruption, type Program, secretName } from "./steps.ts";
import { World } from "./world.ts";

const pollMs = 500;
const convergeMsMax = 120_000;
/** Longer than the leader waits before it tries again to roll out a secret. */
const secretRetryMs = 11_000;

const program: Program = {
  keys: ({ release, isBroken, isOneShot, hasImageVolume }) =>
    `image: box:${hasImageVolume ? "volume-" : ""}${isBroken ? "broken" : release}${isOneShot ? "-once" : ""}`,
  settings: [],
  mounts: [],
};

/** `root` is a directory for the Compose files. */
export async function simulatedDriver(root: string, world = new World()): Promise<Driver> {
  const { clock, hosts, disks } = world;
  world.images ??= imagesWithVolumes;
  world.electLeader();
  await null;
  await world.run(sleep(clock, 1000));
  await world.run(world.restic.setUp());
  return {
    hosts: hosts.map(({ name }) => name),
    program,
    features: allFeatures,
    async perform(command, interruption) {
      try {
        const files = command.type === "deploy" ? await read(command.file, root) : null;
        return await world.run(send(command, files, world, interruption).finally(() => settle(world)));
      } catch (error) {
        if (!(error instanceof ServiceError || error instanceof ServiceFileError)) throw error;
        return { outcome: "refused", problem: error.message };
      }
    },
    events: async () => world.events.splice(0),
    volumes: async () =>
      (await world.volumes.list()).volumes.filter(
        ({ name }) => !name.startsWith("image-") && !isImageVolume(name),
      ),
    tokens: async () =>
      [...disks.all(), ...hosts.flatMap(({ paths }) => [...paths.values()])].flatMap(({ rows }) => rows),
    ports() {
      const { catalog } = world.controller.cluster;
      return catalog
        .states()
        .flatMap(
          ({ name }) => catalog.endpoints(name)?.published.map(({ hostPort }) => `${hostPort} ${name}`) ?? [],
        );
    },
    secret() {
      const { catalog } = world.controller.cluster;
      const states = catalog.states();
      const rolled = states.filter(({ name, stable }) =>
        catalog.version(name, stable?.version)?.cause.startsWith("secret "),
      );
      return {
        current: world.secretVersion,
        rolled: new Map(rolled.map(({ name, stable }) => [name, stable.version])),
      };
    },
    faults: {
      isActive: () => clock.now() < world.recoveredAt,
      inject: (fault) => world.run(world.inject(fault)),
      awaitEnd: () =>
        world.run(sleep(clock, Math.max(0, world.recoveredAt - clock.now())).then(() => settle(world))),
    },
  };
}

async function settle(world: World): Promise<void> {
  await world.settled();
  if (!world.controller.cluster.catalog.states().some(({ pendingSecret }) => pendingSecret)) return;
  await sleep(world.clock, secretRetryMs);
  await world.settled();
}

function read(file, root: string) {
  const path = `${root}/${file.directory}/compose.yaml`;
  mkdirSync(`${root}/${file.directory}`, { recursive: true });
  writeFileSync(path, composeText(file, program));
  return readServiceFiles([path], { environment: {}, profiles: file.profile ? [file.profile] : [] });
}

/** The client only watches after its request, so its loss matters through what the user does next. */
async function send(command: Command, files, world: World, interruption?: Interruption): Promise<Result> {
  const submit = async (what = command): Promise<Partial<DeployResponse>> => {
    world.requests++;
    // An election may already be queued.
    await null;
    await world.controller.ready;
    return request(what, files, world).finally(() => world.requests--);
  };
  const { changes, notes, orphans, operation: id } = await submit();
  const { type } = command;
  const isNeverUndone = ["project stop", "project start", "project remove"].includes(type);
  const repeat = async (): Promise<Operation | undefined> =>
    awaitEnd((await submit().catch(ignoreRefusal))?.operation, world);
  if (id && interruption?.next === "update the secret") {
    await sleep(world.clock, interruption.afterMs);
    await submit({ type: "secret update" }).catch(ignoreRefusal);
  } else if (id && interruption?.next) {
    await sleep(world.clock, interruption.afterMs);
    const { operations } = world.controller;
    if (interruption.next === "cancel") await operations.cancel(id).catch(ignoreRefusal);
    else if (isActive(operations.find(id)!) && (isNeverUndone || type === "deploy" || type === "drain"))
      await repeat();
  }
  let operation = await awaitEnd(id, world);
  if (operation?.state === "cancelled" && isNeverUndone) operation = await repeat();
  const problems = operation && operation.state !== "succeeded" ? [operation.problem ?? operation.state] : [];
  if (!id) await nextPoll(world);
  for (const change of id || isNeverUndone ? [] : (changes ?? []))
    problems.push(...(await problemsOf(change, world)));
  return {
    outcome: problems.length > 0 ? "failed" : "done",
    problem: problems.join("; "),
    isCancelled: operation?.state === "cancelled" && interruption?.next === "cancel",
    changes,
    notes,
    orphans,
    volumes: operation && changedVolumes(operation),
  };
}

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof ServiceError)) throw error;
}

function changedVolumes({ kind, state, result }): string[] {
  if (kind === "drain")
    return [
      ...result.volumes.flatMap(({ volume, host }) => (host ? volume : [])),
      ...(result.task?.volumes ?? []),
    ];
  return state === "succeeded" ? (result.parts ?? [result]).flatMap(({ task }) => task?.volumes ?? []) : [];
}

async function request(command: Command, files, world: World): Promise<Partial<DeployResponse>> {
  const { services, projects, volumes, backups } = world;
  switch (command.type) {
    case "deploy":
      return services.deploy(
        files.specs,
        false,
        {},
        { ...files.application, prune: command.prune, startEmpty: command.leavesData },
      );
    case "scale":
      return services.scale(exact(command.service), command.replicas, command.leavesData);
    case "rollback":
    case "restart":
      return services[command.keepsSecrets ? "rollbackWithSecrets" : command.type](
        exact(command.service),
        undefined,
        false,
        command.leavesData,
      );
    case "secret update":
      world.secretVersion++;
      return services.rollSecret(secretName);
    case "remove":
      await Promise.all(command.services.map((name) => services.remove(exact(name))));
      while (command.services.some((name) => world.controller.cluster.catalog.state(name)))
        await nextPoll(world);
      return {};
    case "project stop":
    case "project start":
      return projects.switchProject(command.project, command.type === "project stop");
    case "project rollback":
      return projects[command.keepsSecrets ? "rollbackProjectWithSecrets" : "rollbackProject"](
        command.project,
        false,
        undefined,
        command.leavesData,
      );
    case "project remove":
      return projects.removeProject(command.project, {
        volumes: command.deletesVolumes,
        confirm: command.project,
      });
    case "backup":
      return backups.backUp(command.volume);
    case "move":
      return volumes.move(command.volume, { to: command.to });
    case "restore": {
      const { volume, copy } = command;
      if (copy === "backup") return backups.restore(volume, {});
      return copy === null ? volumes.reset(volume, {}) : volumes.revert(volume, copy, {});
    }
    default:
      world.host(command.host).wake();
      if (command.movesVolumes) return volumes.drain(world.host(command.host).id, false);
      await world.store.txn(
        writeMetadata([
          {
            machine: world.host(command.host).id,
            key: drainingKey,
            value: command.type === "drain" ? "true" : "",
          },
        ]),
      );
      return {};
  }
}

/** Waits for the next poll that can show something new. */
async function nextPoll(world: World): Promise<void> {
  const start = world.clock.now();
  do await sleep(world.clock, pollMs);
  while (world.changedAt < start && world.clock.now() < start + convergeMsMax);
  await world.controller.ready;
}

async function awaitEnd(id: number | undefined, world: World): Promise<Operation | undefined> {
  if (id === undefined) return undefined;
  while (isActive(world.controller.operations.find(id)!)) await sleep(world.clock, pollMs);
  return world.controller.operations.find(id);
}

async function problemsOf(change: ServiceChange, world: World): Promise<string[]> {
  for (const end = world.clock.now() + convergeMsMax; ; await nextPoll(world)) {
    const status = await world.services.status(exact(change.name));
    const verdict = verdictOf(change, status);
    if (verdict.type === "succeeded") return [];
    if (verdict.type === "failed") return [verdict.reason];
    if (verdict.type === "converging" && world.clock.now() > end)
      return [
        `${change.name} is ${status.status}: ${status.replicas.flatMap(({ problem }) => problem ?? [])}`,
      ];
  }
}
