/**
 * Random releases of two projects that build one image name. What serves must be exactly the last successful release, and its plan must have
 * foretold every change.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { readServiceFiles } from "../../../src/apps/formats/read.ts";
import { isActive } from "../../../src/apps/operations/core/records.ts";
import type { PlanItem } from "../../../src/apps/releases/core/plan.ts";
import type { DeployResponse } from "../../../src/apps/services/core/views.ts";
import { ServiceError } from "../../../src/apps/spec/errors.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { seededRandom } from "../../support/random.ts";
import { Violation } from "./events.ts";
import { World } from "./world.ts";

const projects = ["staging", "shop"] as const;
const qualities = ["good", "good", "good", "bad migration", "crashes"] as const;

interface Build {
  readonly digest: string;
  readonly quality: (typeof qualities)[number];
}

interface File {
  readonly level: number;
  readonly route: string | null;
  readonly hasWorker: boolean;
}

interface Release extends File {
  readonly number: number;
  readonly build: Build;
  /** Equal for releases between which nothing changed. */
  readonly state: object;
  /** The last release before it that a plain rollback returns to. */
  readonly previous: Release | undefined;
}

/** What the user knows about a project. */
class Project {
  readonly name: string;
  readonly succeeded: Release[] = [];
  file: File = { level: 0, route: null, hasWorker: false };
  live: Release | undefined;
  lastFailed = false;

  constructor(name: string) {
    this.name = name;
  }
}

const servicesOf = ({ hasWorker }: File): string[] => (hasWorker ? ["web", "worker"] : ["web"]);

const changesAnything = (plan: readonly PlanItem[] = []): boolean =>
  plan.some(({ text }) => !text.includes("never deployed"));

function composeText(project: string, { level, route, hasWorker }: File): string {
  const app = "build: ., image: app";
  const after = "depends_on: {migrate: {condition: service_completed_successfully}}";
  const routed = route ? `, x-argosy: {Route: "${route}.${project}.test:80"}` : "";
  return `services:
  migrate: {${app}}
  web: {${app}, ${after}, environment: {LEVEL: "${level}"}${routed}}
${hasWorker ? `  worker: {${app}, ${after}}` : ""}
`;
}

export class Releases {
  readonly transcript: string[] = [];
  readonly #world = new World();
  readonly #projects = projects.map((name) => new Project(name));
  readonly #builds: Build[] = [];
  /** By digest, the project and the number of the release that built it. */
  readonly #builders = new Map<string, string>();
  readonly #random: ReturnType<typeof seededRandom>;
  readonly #root: string;

  /** `root` is a directory for the files. Without `marksBuilds`, a tag does not say that --build made it, as with a client of 0.5.0. */
  constructor(seed: number, root: string, marksBuilds = true) {
    this.#random = seededRandom(seed);
    this.#root = root;
    const pin = () => ({ digest: this.#builds.at(-1)!.digest, source: "pushed", size: 1, architectures: [] });
    this.#world.images = {
      lookUp: async () => ({ type: "found", pin: pin(), isBuild: marksBuilds }),
      isBroken: (image, { mode }) =>
        this.#builds.find(({ digest }) => digest === image)?.quality ===
        (mode === "job" ? "bad migration" : "crashes"),
    };
  }

  /** Throws Violation. */
  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    world.electLeader();
    await null;
    await world.run(sleep(world.clock, 1000));
    for (let left = 6 + random.below(6); left > 0; left--) {
      const project = random.pick(this.#projects);
      if (!project.live || random.chance(0.7)) await this.#deploy(project);
      else await this.#rollBack(project);
      for (const each of this.#projects) await this.#check(each);
    }
  }

  async #deploy(project: Project): Promise<void> {
    const random = this.#random;
    const other = this.#projects.find((each) => each !== project)!;
    const builds = this.#builds.length === 0 || random.chance(0.5);
    const promotes = !builds && other.live !== undefined && random.chance(0.3);
    if (builds) {
      const digest = `sha256:${`${this.#builds.length + 1}`.padEnd(64, "f")}`;
      this.#builds.push({ digest, quality: random.pick(qualities) });
    }
    const own = builds ? undefined : (promotes ? other : project).live?.build;
    const build = own ?? this.#builds.at(-1)!;
    const file = {
      level: project.file.level + (random.chance(0.5) ? 1 : 0),
      route: random.chance(0.3) ? random.pick(["a", "b", null]) : project.file.route,
      hasWorker: project.file.hasWorker !== random.chance(0.2),
    };
    project.file = file;
    const flags = builds ? ` --build (${build.quality})` : promotes ? ` --images-from ${other.name}` : "";
    this.transcript.push(`$ agent deploy -p ${project.name} --prune${flags} ${JSON.stringify(file)}`);

    const path = `${this.#root}/${project.name}/compose.yaml`;
    mkdirSync(`${this.#root}/${project.name}`, { recursive: true });
    writeFileSync(path, composeText(project.name, file));
    writeFileSync(`${this.#root}/${project.name}/Dockerfile`, "FROM scratch\n");
    const { specs, application } = await readServiceFiles([path], { environment: {}, project: project.name });
    // As with `pull_policy: always` in the file.
    const keepsBuilds = !builds && this.transcript.length % 3 === 0;
    const pull = Object.fromEntries(builds || keepsBuilds ? specs.map(({ name }) => [name, "always"]) : []);
    const digests = builds ? { [specs[0]!.container!.image]: build.digest } : undefined;
    const origin = random.chance(0.3) ? { message: `step ${this.transcript.length}` } : {};
    const described = {
      release: origin,
      ...application,
      prune: true,
      ...(keepsBuilds && { keepsBuilds }),
      ...(promotes && { imagesFrom: other.name }),
    };
    const send = (dryRun: boolean) =>
      this.#world.services.deploy(specs, dryRun, pull, described, undefined, false, digests);
    const preview = await this.#perform(() => send(true));
    const { plan, release, hasFailed } = await this.#perform(() => send(false));
    if (!isDeepStrictEqual(preview.plan, plan))
      throw new Violation("dry run", `it planned ${JSON.stringify(preview.plan)}`);
    if (hasFailed !== (build.quality !== "good"))
      throw new Violation(
        "result",
        `a release with a build that is ${build.quality} ${hasFailed ? "failed" : "succeeded"}`,
      );
    project.lastFailed = hasFailed;
    if (builds) this.#builders.set(build.digest, `${project.name} ${release!.number}`);
    const builder = this.#builders.get(build.digest)!;
    if (
      !builder.startsWith(project.name) &&
      `${release!.build?.project} ${release!.build?.number}` !== builder
    )
      throw new Violation(
        "origin",
        `${builder} made the image, but the release names ${JSON.stringify(release!.build)}`,
      );
    if (hasFailed || release!.number === project.live?.number) return;
    const next = { ...file, build, number: release!.number, state: {}, previous: project.live };
    this.#checkPlan(project, next, plan!);
    // A deploy without a rollout leaves nothing to undo.
    project.live = changesAnything(plan)
      ? next
      : { ...next, state: project.live!.state, previous: project.live!.previous };
    project.succeeded.push(project.live);
  }

  async #rollBack(project: Project): Promise<void> {
    const live = project.live!;
    const to = this.#random.chance(0.4) ? this.#random.pick(project.succeeded) : undefined;
    this.transcript.push(`$ agent project rollback ${project.name}${to ? ` --to ${to.number}` : ""}`);
    const wanted = to ?? (project.lastFailed ? live : live.previous);
    const options = { to: to?.number, force: false, keepsSecrets: false };
    const result = await this.#perform(() =>
      this.#world.projects.rollbackRelease(project.name, options),
    ).catch((error: unknown) => {
      if (!(error instanceof ServiceError)) throw error;
      const isRemoved =
        wanted?.hasWorker && /worker\S* (has been removed|is no longer kept)/.test(error.message);
      if (wanted && !(to && isRemoved)) throw new Violation("refused rollback", error.message);
    });
    if (!result) return;
    if (!wanted || result.hasFailed) throw new Violation("result", "the rollback failed, or had no target");
    // A service that was pruned and added again returns to its older version, although the two are alike.
    this.#checkPlan(project, wanted, result.plan?.filter(({ text }) => !text.startsWith("restarts, ")) ?? []);
    if (!to && project.lastFailed) return;
    project.lastFailed = false;
    // A rollback that undoes no deploy is recorded as one.
    const onTheWayBack = (from: Release | undefined): Release | undefined =>
      from &&
      (from.state === wanted.state || from.number === wanted.number ? from : onTheWayBack(from.previous));
    const undone = wanted.number === live.number ? undefined : onTheWayBack(live);
    const { state, previous } =
      undone ?? (changesAnything(result.plan) ? { state: {}, previous: live } : live);
    project.live = { ...wanted, state, previous };
  }

  /** Sends the request, follows its operation, and lets the cluster settle. The leader may change meanwhile. */
  #perform(request: () => Promise<DeployResponse>): Promise<DeployResponse & { hasFailed: boolean }> {
    const world = this.#world;
    const perform = async () => {
      await world.controller.ready;
      const response = await request();
      const { operation: id, plan = [], release } = response;
      this.transcript.push(
        `  release ${release?.number}: ${plan.map(({ service, text }) => `${service} ${text}`).join("; ")}`,
      );
      if (id === undefined) return { ...response, hasFailed: false };
      if (this.#random.chance(0.15)) {
        await sleep(world.clock, this.#random.below(1500));
        this.transcript.push("  # the leader changes");
        world.electLeader();
      }
      while (isActive(world.controller.operations.find(id)!)) await sleep(world.clock, 500);
      const { state, problem } = world.controller.operations.find(id)!;
      this.transcript.push(`  ${state} ${problem ?? ""}`);
      await world.settled();
      return { ...response, hasFailed: state !== "succeeded" };
    };
    return world.run(perform());
  }

  #checkPlan({ live }: Project, next: Release, plan: readonly PlanItem[]): void {
    const [old, now] = [live ? servicesOf(live) : [], servicesOf(next)];
    const kept = now.filter((service) => old.includes(service));
    const expected = [
      ...now.filter((service) => !old.includes(service)).map((service) => `${service} service`),
      ...old.filter((service) => !now.includes(service)).map((service) => `${service} service loss`),
      ...(live?.build !== next.build ? kept.map((service) => `${service} image`) : []),
      ...(live && live.level !== next.level ? ["web setting"] : []),
      ...(next.route && next.route !== live?.route ? ["web route"] : []),
      ...(live?.route && live.route !== next.route ? ["web route loss"] : []),
    ];
    const planned = plan
      .filter(({ service }) => [...old, ...now].includes(service!.split(".")[0]!))
      .map(({ service, kind, isLoss }) => `${service!.split(".")[0]} ${kind}${isLoss ? " loss" : ""}`);
    if (!isDeepStrictEqual(planned.sort(), expected.sort()))
      throw new Violation("plan", `it has [${planned}], and the changes are [${expected}]`);
  }

  async #check({ name, live }: Project): Promise<void> {
    const world = this.#world;
    const serving = world.hosts
      .flatMap(({ processes }) => processes.map(({ settings, digest }) => ({ ...settings, digest })))
      .filter(({ service }) => service.endsWith(`.${name}`))
      .map(({ service, container, digest }) => `${service} ${digest} ${container!.environment[0]?.value}`);
    const routes =
      world.controller.cluster.catalog.endpoints(`web.${name}`)?.routes?.map(({ host }) => host) ?? [];
    const recorded = live && (await world.run(world.projects.project(name))).release;
    const found = {
      serving: serving.sort(),
      routes,
      release: recorded?.number,
      changed: recorded?.changed ?? [],
    };
    const expected = {
      serving: (live ? servicesOf(live) : []).map(
        (service) =>
          `${service}.${name} ${live!.build.digest} ${service === "web" ? live!.level : undefined}`,
      ),
      routes: live?.route ? [`${live.route}.${name}.test`] : [],
      release: live?.number,
      changed: [],
    };
    if (!isDeepStrictEqual(found, expected))
      throw new Violation(
        "what serves",
        `${name} has ${JSON.stringify(found)}, not ${JSON.stringify(expected)}`,
      );
  }
}

/** Returns the first violation with the commands that led to it, or null. */
export async function simulateReleases(
  seed: number,
  root: string,
  marksBuilds = true,
): Promise<string | null> {
  const releases = new Releases(seed, root, marksBuilds);
  try {
    await releases.run();
    return null;
  } catch (error) {
    const problem = error instanceof Violation ? error.message : (error as Error).stack;
    return [`Seed ${seed}: ${problem}`, ...releases.transcript].join("\n");
  }
}
