/**
 * Random releases of two projects by an operator and a deployer, whose builds have different names. What serves must be exactly the last
 * release that was called live, and its plan must have foretold every change. No release may break a route that answered, and a promotion
 * ships every build of the other project or nothing.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { DeployResponse } from "../../../src/apps/rollout/controller/core/views/views.ts";
import { isActive } from "../../../src/apps/rollout/operations/core/records.ts";
import type { PlanItem } from "../../../src/apps/rollout/releases/core/plan.ts";
import { readServiceFiles } from "../../../src/apps/spec/formats/read.ts";
import { imageInProject } from "../../../src/apps/spec/model/grant.ts";
import type { ServiceSpec } from "../../../src/apps/spec/model/spec.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { ServiceError } from "../../../src/cluster/records/core/service-error.ts";
import { seededRandom } from "../../support/random.ts";
import { Violation } from "./events.ts";
import { World } from "./world.ts";

const projects = ["staging", "shop"] as const;
const qualities = [
  "good",
  "good",
  "good",
  "good",
  "bad migration",
  "crashes",
  "answers 500",
  "answers 500",
] as const;
const grant = { projects };

type Builder = "operator" | "deployer";

/** What a test leaves out, to show that the sequences notice. */
export interface Omissions {
  /** A tag does not say that --build made it, as with a client of 0.5.0. */
  readonly buildMarks?: true;
  /** No host can request routes. */
  readonly probes?: true;
  /** The client does not say which services its files build. */
  readonly builtServices?: true;
}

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
  /** It differs from the digest of `build` if the worker has its own image. */
  readonly workerDigest: string;
  readonly builder: Builder;
  /** Equal for releases between which nothing changed. */
  readonly state: object;
  /** The last release before it that a plain rollback returns to. */
  readonly previous: Release | undefined;
}

/** What the user knows about a project. */
class Project {
  readonly name: string;
  readonly succeeded: Release[] = [];
  file: File = { level: 0, route: "a", hasWorker: false };
  live: Release | undefined;
  lastFailed = false;

  constructor(name: string) {
    this.name = name;
  }
}

const servicesOf = ({ hasWorker }: File): string[] => (hasWorker ? ["web", "worker"] : ["web"]);

const changesAnything = (plan: readonly PlanItem[] = []): boolean =>
  plan.some(({ text }) => !text.includes("never deployed"));

const digestOf = ({ build, workerDigest }: Release, service: string): string =>
  service === "worker" ? workerDigest : build.digest;

function breaksRoute(live: Release | undefined, { route, build }: Pick<Release, "route" | "build">): boolean {
  const answered = route !== null && live?.route === route && live.build.quality === "good";
  return answered && build.quality === "answers 500";
}

function composeText(project: string, { level, route, hasWorker }: File, workerImage: string): string {
  const app = "build: ., image: registry.test/app";
  const after = "depends_on: {migrate: {condition: service_completed_successfully}}";
  const routed = route ? `, x-argosy: {Route: "${route}.${project}.test:80"}` : "";
  return `services:
  migrate: {${app}}
  web: {${app}, ${after}, environment: {LEVEL: "${level}"}${routed}}
${hasWorker ? `  worker: {build: ., image: ${workerImage}, ${after}}` : ""}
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
  /** By image name, the digest that was pushed last. */
  readonly #tags = new Map<string, string>();
  readonly #root: string;
  readonly #omissions: Omissions;
  readonly #workerHasOwnImage: boolean;

  /** `root` is a directory for the files. */
  constructor(seed: number, root: string, omissions: Omissions = {}) {
    this.#random = seededRandom(seed);
    this.#root = root;
    this.#omissions = omissions;
    this.#workerHasOwnImage = seed % 2 === 0;
    const qualityOf = (image?: string) => this.#builds.find(({ digest }) => digest === image)?.quality;
    this.#world.images = {
      lookUp: async (image) => {
        const digest = this.#tags.get(image);
        if (!digest) return { type: "failed", problem: `${image} was never pushed` };
        const pin = { digest, source: "pushed", size: 1, architectures: [] };
        return { type: "found", pin, isBuild: !omissions.buildMarks };
      },
      isBroken: (image, { mode }) => qualityOf(image) === (mode === "job" ? "bad migration" : "crashes"),
      ...(!omissions.probes && { statusOf: (image) => (qualityOf(image) === "answers 500" ? 500 : 200) }),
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

  /** Writes the project's next file, and reads it as the builder's client does. */
  async #nextFiles(project: Project, builder: Builder) {
    const random = this.#random;
    project.file = {
      level: project.file.level + (random.chance(0.5) ? 1 : 0),
      route: random.chance(0.3) ? random.pick(["a", "b", null]) : project.file.route,
      hasWorker: project.file.hasWorker !== random.chance(0.2),
    };
    const directory = `${this.#root}/${project.name}`;
    const workerImage = this.#workerHasOwnImage ? "worker" : "registry.test/app";
    mkdirSync(directory, { recursive: true });
    writeFileSync(`${directory}/compose.yaml`, composeText(project.name, project.file, workerImage));
    writeFileSync(`${directory}/Dockerfile`, "FROM scratch\n");
    const { specs, application } = await readServiceFiles([`${directory}/compose.yaml`], {
      environment: {},
      project: project.name,
    });
    const renamed = specs.map((spec) => ({
      ...spec,
      container: { ...spec.container!, image: imageInProject(spec.container!.image, project.name) },
    }));
    return { specs: builder === "deployer" ? renamed : specs, application };
  }

  /** The client refuses a deploy without a build if the other builder's image is deployed, and the cluster one without an image. */
  #needsImages({ name, live }: Project, specs: readonly ServiceSpec[]): boolean {
    const { catalog } = this.#world.controller.cluster;
    const images = specs.map(({ container }) => container!.image);
    const deployed = catalog.inProject(name).flatMap((each) => catalog.specsInUse(catalog.state(each)!));
    const addsImage = this.#workerHasOwnImage && specs.length > 2 && !live?.hasWorker;
    return (
      addsImage ||
      deployed.some(({ container }) => !images.includes(container!.image)) ||
      (!live && images.some((image) => !this.#tags.has(image)))
    );
  }

  /** Pushes a new build, and returns its digests by image name. */
  #build(specs: readonly ServiceSpec[]): Record<string, string> {
    const digest = `sha256:${`${this.#builds.length + 1}`.padEnd(64, "f")}`;
    this.#builds.push({ digest, quality: this.#random.pick(qualities) });
    const digests = specs.map(({ name, container }) => {
      const isOwn = name === "worker" && this.#workerHasOwnImage;
      return [container!.image, isOwn ? digest.replace(/f$/, "e") : digest] as const;
    });
    for (const [image, own] of digests) this.#tags.set(image, own);
    return Object.fromEntries(digests);
  }

  async #deploy(project: Project): Promise<void> {
    const random = this.#random;
    const other = this.#projects.find((each) => each !== project)!;
    const builder = random.chance(0.3)
      ? random.pick(["operator", "deployer"] as const)
      : (project.live?.builder ?? "operator");
    const { specs, application } = await this.#nextFiles(project, builder);
    const { file } = project;
    const promotes = other.live !== undefined && random.chance(0.25);
    const builds = !promotes && (this.#needsImages(project, specs) || random.chance(0.5));
    const digests = builds ? this.#build(specs) : undefined;
    const source = builds ? undefined : (promotes ? other : project).live;
    const imageOf = (service: string) => specs.find(({ name }) => name === service)?.container?.image ?? "";
    const build =
      source?.build ?? this.#builds.find(({ digest }) => digest === this.#tags.get(imageOf("web")))!;
    const ownWorker = (builds ? [] : [source, project.live]).find((each) => each?.hasWorker)?.workerDigest;
    const workerDigest = this.#workerHasOwnImage
      ? (ownWorker ?? this.#tags.get(imageOf("worker"))!)
      : build.digest;
    const flags = builds ? ` --build (${build.quality})` : promotes ? ` --images-from ${other.name}` : "";
    this.transcript.push(
      `${builder}$ agent deploy -p ${project.name} --prune${flags} ${JSON.stringify(file)}`,
    );

    // As with `pull_policy: always` in the file, which needs a tag to follow.
    const hasTags = specs.every(({ name }) => this.#tags.has(imageOf(name)));
    const keepsBuilds = !builds && hasTags && this.transcript.length % 3 === 0;
    const pull = Object.fromEntries(builds || keepsBuilds ? specs.map(({ name }) => [name, "always"]) : []);
    const origin = random.chance(0.3) ? { message: `step ${this.transcript.length}` } : {};
    const builtServices = this.#omissions.builtServices ? [] : specs.map(({ name }) => name);
    const described = {
      release: origin,
      ...application,
      prune: true,
      ...(keepsBuilds && { keepsBuilds }),
      ...(promotes && { imagesFrom: other.name, builtServices }),
    };
    const send = (dryRun: boolean) => {
      const { services } = this.#world;
      const args = [specs, dryRun, pull, described, undefined, false, digests] as const;
      return builder === "deployer" ? services.within(grant).deploy(...args) : services.deploy(...args);
    };
    const lacksBuild = promotes && this.#workerHasOwnImage && file.hasWorker && !other.live!.hasWorker;
    const preview = await this.#perform(() => send(true)).catch((error: unknown) => {
      if (!(error instanceof ServiceError)) throw error;
      if (!lacksBuild || !/runs no build for worker/.test(error.message))
        throw new Violation("refused deploy", error.message);
    });
    if (!preview) return;
    if (lacksBuild && !project.live?.hasWorker)
      throw new Violation("promotion", "the worker got a build that neither project runs");
    const { plan, release, hasFailed } = await this.#perform(() => send(false));
    if (!isDeepStrictEqual(preview.plan, plan))
      throw new Violation("dry run", `it planned ${JSON.stringify(preview.plan)}`);
    const starts = build.quality === "good" || build.quality === "answers 500";
    if (hasFailed !== (!starts || breaksRoute(project.live, { ...file, build })))
      throw new Violation(
        "result",
        `a release with a build that is "${build.quality}" ${hasFailed ? "failed" : "succeeded"}`,
      );
    project.lastFailed = hasFailed;
    if (builds) this.#builders.set(build.digest, `${project.name} ${release!.number}`);
    const maker = this.#builders.get(build.digest)!;
    if (!maker.startsWith(project.name) && `${release!.build?.project} ${release!.build?.number}` !== maker)
      throw new Violation(
        "origin",
        `${maker} made the image, but the release names ${JSON.stringify(release!.build)}`,
      );
    if (hasFailed || release!.number === project.live?.number) return;
    const next = {
      ...file,
      build,
      workerDigest,
      builder,
      number: release!.number,
      state: {},
      previous: project.live,
    };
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
    if (!wanted || result.hasFailed !== breaksRoute(live, wanted))
      throw new Violation(
        "result",
        `the rollback ${result.hasFailed ? "failed" : "succeeded"}, or had no target`,
      );
    if (result.hasFailed) return;
    // A service that was pruned and added again returns to its older version, although the two are alike.
    this.#checkPlan(project, wanted, result.plan?.filter(({ text }) => !text.startsWith("restarts, ")) ?? []);
    if (!to && project.lastFailed) return;
    project.lastFailed = false;
    const { releases } = await this.#world.run(this.#world.projects.project(project.name));
    const listed = releases.find(({ number, state }) => number > wanted.number && state === "succeeded");
    if (listed)
      throw new Violation("listing", `release ${listed.number} was rolled back, and is listed as succeeded`);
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
      ...kept
        .filter((service) => digestOf(live!, service) !== digestOf(next, service))
        .map((service) => `${service} image`),
      ...(live && live.level !== next.level ? ["web setting"] : []),
      ...(next.route && next.route !== live?.route ? ["web route"] : []),
      ...(live?.route && live.route !== next.route ? ["web route loss"] : []),
    ];
    // The same build under the other builder's name needs new replicas.
    const isRenamed = live?.builder !== next.builder;
    const planned = plan
      .filter(({ text }) => !(isRenamed && text.startsWith("restarts")))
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
          `${service}.${name} ${digestOf(live!, service)} ${service === "web" ? live!.level : undefined}`,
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
  omissions: Omissions = {},
): Promise<string | null> {
  const releases = new Releases(seed, root, omissions);
  try {
    await releases.run();
    return null;
  } catch (error) {
    const problem = error instanceof Violation ? error.message : (error as Error).stack;
    return [`Seed ${seed}: ${problem}`, ...releases.transcript].join("\n");
  }
}
