/** Performs commands on the simulated cluster as the CLI does: it reads the file, sends it, follows the rollout, and prunes. */
import { mkdirSync, writeFileSync } from "node:fs";
import { ServiceFileError } from "../../../src/apps/formats/problems.ts";
import { readServiceFiles } from "../../../src/apps/formats/read.ts";
import { verdictOf } from "../../../src/apps/services/core/verdict.ts";
import type { DeployResponse, ServiceChange } from "../../../src/apps/services/core/views.ts";
import { ServiceError } from "../../../src/apps/spec/errors.ts";
import type { TaskStart } from "../../../src/apps/volumes/core/views.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { writeMetadata } from "../../../src/units/core/registry-writes.ts";
import { drainingKey } from "../../../src/units/core/report.ts";
import type { Result } from "./model.ts";
import type { Driver } from "./sequence.ts";
import { type Command, composeText, exact, type Program } from "./steps.ts";
import { World } from "./world.ts";

const pollMs = 500;
const convergeMsMax = 120_000;

const program: Program = {
  keys: ({ release, isBroken, isOneShot }) =>
    `image: box:${isBroken ? "broken" : release}${isOneShot ? "-once" : ""}`,
  settings: [],
  mounts: [],
};

/** `root` is a directory for the Compose files. */
export async function simulatedDriver(root: string): Promise<Driver> {
  const world = new World();
  const { clock, hosts, disks } = world;
  world.electLeader();
  await null;
  await world.run(sleep(clock, 1000));
  return {
    hosts: hosts.map(({ name }) => name),
    program,
    async perform(command) {
      try {
        const files = command.type === "deploy" ? await read(command.file, root) : null;
        return await world.run(send(command, files, world).finally(() => world.settled()));
      } catch (error) {
        if (!(error instanceof ServiceError || error instanceof ServiceFileError)) throw error;
        return { outcome: "refused", problem: error.message };
      }
    },
    events: async () => world.events.splice(0),
    volumes: async () => (await world.volumes.list()).volumes,
    tokens: async () =>
      [...disks.all(), ...hosts.flatMap(({ paths }) => [...paths.values()])].flatMap(({ rows }) => rows),
    faults: {
      isActive: () => clock.now() < world.recoveredAt,
      inject: (fault) => world.run(world.inject(fault)),
      awaitEnd: () =>
        world.run(sleep(clock, Math.max(0, world.recoveredAt - clock.now())).then(() => world.settled())),
    },
  };
}

function read(file, root: string) {
  const path = `${root}/${file.directory}/compose.yaml`;
  mkdirSync(`${root}/${file.directory}`, { recursive: true });
  writeFileSync(path, composeText(file, program));
  return readServiceFiles([path], { environment: {} });
}

async function send(command: Command, files, world: World): Promise<Result> {
  await world.controller.ready;
  const { services, volumes } = world;
  switch (command.type) {
    case "deploy": {
      const { prune } = command;
      const response = await services.deploy(files.specs, false, {}, { ...files.application, prune });
      const result = await follow(response, world);
      return prune && result.outcome === "done"
        ? { ...result, ...(await remove(response.orphans ?? [], world)) }
        : result;
    }
    case "scale":
      return follow(await services.scale(exact(command.service), command.replicas), world);
    case "rollback":
    case "restart":
      return follow(await services[command.type](exact(command.service), undefined), world);
    case "remove":
      return remove(command.services, world);
    case "move":
      return followTask(await volumes.move(command.volume, { to: command.to }), world);
    case "restore": {
      const { volume, copy } = command;
      return followTask(
        await (copy === null ? volumes.reset(volume, {}) : volumes.revert(volume, copy, {})),
        world,
      );
    }
    default:
      await world.store.txn(
        writeMetadata([
          {
            machine: world.host(command.host).id,
            key: drainingKey,
            value: command.type === "drain" ? "true" : "",
          },
        ]),
      );
      world.host(command.host).wake();
      return { outcome: "done" };
  }
}

/** Waits for the next poll that can show something new. */
async function nextPoll(world: World): Promise<void> {
  const start = world.clock.now();
  do await sleep(world.clock, pollMs);
  while (world.changedAt < start && world.clock.now() < start + convergeMsMax);
  await world.controller.ready;
}

async function follow({ changes, notes }: DeployResponse, world: World): Promise<Result> {
  const problems: string[] = [];
  await nextPoll(world);
  for (const change of changes) problems.push(...(await problemsOf(change, world)));
  return { outcome: problems.length > 0 ? "failed" : "done", problem: problems.join("; "), changes, notes };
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

async function followTask({ volumes }: TaskStart, world: World): Promise<Result> {
  for (;;) {
    await nextPoll(world);
    const { phase, problem } = (await world.volumes.status(volumes[0]!, false)).task!;
    if (phase === "done" || phase === "failed") return { outcome: phase, problem: problem ?? "", volumes };
  }
}

async function remove(names: readonly string[], world: World): Promise<Result> {
  await Promise.all(names.map((name) => world.services.remove(exact(name))));
  while (names.some((name) => world.controller.cluster.catalog.state(name))) await nextPoll(world);
  return { outcome: "done", removed: names };
}
