/** Runs builds. Each result gets a random tag, so that neither an older image nor a concurrent build can be pushed in its place. */
import { spawn, spawnSync } from "node:child_process";
import { hash, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { isAbsolute, join } from "node:path";
import type { Build } from "../../apps/spec/formats/draft.ts";
import { buildRepository } from "../../apps/spec/model/image.ts";
import { failure } from "../errors.ts";
import { OutputQueue } from "../output-queue.ts";
import type { Terminal } from "../terminal.ts";
import { buildArgs, buildArguments, hasContexts, hasOwnBuildKit } from "./build-flags.ts";
import { buildKitAdvice, withoutLinkFlags } from "./buildkit.ts";
import { hasBindMount } from "./dockerfile.ts";
import { type Builder, failureOf, imageArchitecture, ownArchitecture, query } from "./engine.ts";
import { architecturesIn } from "./platform.ts";
import { type BuiltImage, withScratch } from "./push.ts";
import { dockerHubSearch, imageScheme, qualifiedContexts, textOf } from "./short-names.ts";

interface BuildFailure {
  readonly problem: string;
  /** The end of podman's error output. */
  readonly errors: string;
}

interface Command {
  readonly words: string[];
  readonly env: NodeJS.ProcessEnv;
}

/** podman's cache lookup fails if any image is removed meanwhile, as the agent on a cluster host does (containers/buildah#5674). */
const cacheRace = /^Error: .*(checking if cached image exists|layer not known)/m;
const cacheExportError =
  /^error: .*(pushing cache|cache export|error writing (layer|config|manifest) blob)/im;
const buildAttemptsMax = 3;
const errorTailLength = 8192;
const untagTimeoutMs = 30_000;

/** The builder's output goes to standard error. Disposal removes the random tags. */
export class LocalBuilder implements Disposable {
  readonly #builder: Builder;
  readonly #terminal: Terminal;
  readonly #temporaryTags: string[] = [];
  readonly #tags = new Set<string>();
  readonly #interrupted = (signal: NodeJS.Signals): void => {
    this[Symbol.dispose]();
    // A scratch directory has its own listener, which ends the process.
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };

  constructor(builder: Builder, terminal: Terminal) {
    this.#builder = builder;
    this.#terminal = terminal;
    process.once("SIGINT", this.#interrupted).once("SIGTERM", this.#interrupted);
  }

  [Symbol.dispose](): void {
    const { program, kind } = this.#builder;
    process.off("SIGINT", this.#interrupted).off("SIGTERM", this.#interrupted);
    for (const tag of this.#temporaryTags.splice(0)) {
      const words = kind === "podman" ? ["untag", tag, tag] : ["rmi", "--no-prune", tag];
      spawnSync(program, words, { stdio: "ignore", timeout: untagTimeoutMs });
    }
  }

  /** `name` is for messages. */
  async build(name: string, build: Build, platform: string | undefined): Promise<BuiltImage> {
    const { program, kind, isRemote } = this.#builder;
    const localName = `${buildRepository}:${randomUUID()}`;
    const isForeign = platform !== undefined && platform !== `linux/${ownArchitecture}`;
    this.#temporaryTags.push(localName);
    let attempts = 0;
    const run = async (...flags: string[]): Promise<string> => {
      const failed = await withScratch(this.#terminal, async (scratch) => {
        const { words, env } = await this.#command(build, scratch);
        return runBuild(this.#builder, {
          words: [...words, ...flags, `--tag=${localName}`, build.context],
          env,
        });
      });
      const advice = isForeign ? `; RUN steps for ${platform} need emulation, such as qemu-user-static` : "";
      if (failed) {
        const { problem, errors } = failed;
        const text = await dockerfileTextOf(build);
        const lacking = buildKitAdvice(this.#builder, withoutLinkFlags(this.#builder, text) ?? text, errors);
        throw failure(
          `${program} failed to build ${name} (${problem})${lacking}${advice}; nothing was deployed`,
        );
      }
      const architecture = await imageArchitecture(program, localName);
      if (architecture !== null) return architecture;
      // A cached image can lose its new name if the agent on a cluster host removes another of its names at that moment.
      if (kind === "podman" && ++attempts < buildAttemptsMax) return run(...flags);
      throw failure(
        `${program} built ${name} but did not store it; select a builder that can load images into the engine`,
      );
    };
    // Given a platform, some versions of podman contact the registry even for a base image that they have. Without one, they use
    // that image whatever its architecture.
    const isWrong = (built: string): boolean => architecturesIn(platform).some((wanted) => wanted !== built);
    const isExplicit = platform !== undefined && (isForeign || isRemote);
    let architecture = isExplicit ? await run(`--platform=${platform}`) : await run();
    if (!isExplicit && isWrong(architecture)) architecture = await run(`--platform=${platform}`);
    // podman 4 takes the layers of a FROM scratch from its cache even if they are for another platform.
    if (kind === "podman" && isWrong(architecture))
      architecture = await run(`--platform=${platform}`, "--no-cache");
    return { localName, architecture, variant: platform?.split("/")[2] };
  }

  /** A name that the engine rejects does not stop the deploy, which uses the random tag. */
  async tag({ localName }: BuiltImage, name: string): Promise<void> {
    const { problem } = await query(this.#builder.program, ["tag", "--", localName, name]);
    if (problem === null)
      this.#tags
        .add(name)
        .add(`${name}:latest`)
        .add(name.replace(/:latest$/, ""));
    else this.#terminal.complain(`agent: warning: cannot tag the local image as ${name} (${problem})`);
  }

  /** Names a result that gets no other name, such as a base for other builds. A host's cleanup would remove it, and with it the cache. */
  async keep({ localName }: BuiltImage, purpose: string): Promise<void> {
    const name = `localhost/argosy-cache:${hash("sha256", purpose).slice(0, 16)}`;
    if (this.#builder.kind === "podman") await query(this.#builder.program, ["tag", "--", localName, name]);
  }

  async #command(given: Build, scratch: string): Promise<Command> {
    const builder = this.#builder;
    const build = { ...given, dockerfile: await dockerfileFor(builder, given, scratch) };
    const { words, env } = await secretArguments(builder, build, scratch);
    const usesLocalImage = Object.values(build.contexts ?? {}).some((source) =>
      source.startsWith(imageScheme + buildRepository),
    );
    if (builder.kind === "podman") {
      // containers/buildah#5400, #6609 and #6957
      if (!build.noCache && hasBindMount((await textOf(build.dockerfile ?? "")) ?? "")) {
        this.#terminal.complain(
          "agent: note: building without podman's cache, which can miss changes in a RUN's bind mount; use COPY or Docker to keep it",
        );
        build.noCache = true;
      }
      if (hasContexts(builder)) build.contexts = await qualifiedContexts(builder.program, build, this.#tags);
      if (!builder.isRemote) Object.assign(env, await dockerHubSearch(scratch));
      // It replaces --pull=always, which fails for an image that no registry has.
      if (usesLocalImage && build.pull) words.push("--pull=newer");
    } else if (usesLocalImage) {
      // Only the engine's own builder, which has the name of the Docker context, can read its images.
      env.BUILDX_BUILDER = (await query(builder.program, ["context", "show"])).output || "default";
      if (build.pull)
        this.#terminal.complain(
          "agent: note: with Docker, build.pull has no effect beside a service: context",
        );
      build.pull = false;
    } else if (hasOwnBuildKit(builder)) env.DOCKER_BUILDKIT ??= "1";
    const args = buildArgs(build, env);
    return {
      words: [...buildArguments(builder, build), ...args.words, ...words],
      env: { ...env, ...args.variables },
    };
  }
}

/** podman itself would prefer Containerfile. */
function dockerfilePath({ context, dockerfile }: Build): string | undefined {
  if (dockerfile || !isAbsolute(context)) return dockerfile;
  return ["Dockerfile", "dockerfile", "Containerfile"].map((name) => join(context, name)).find(existsSync);
}

/** Empty if only the engine can read it, as in a Git repository. */
export async function dockerfileTextOf(build: Build): Promise<string> {
  if (build.dockerfileText !== undefined) return build.dockerfileText;
  return (isAbsolute(build.context) ? await textOf(dockerfilePath(build) ?? "") : null) ?? "";
}

/** The path to give the engine. */
async function dockerfileFor(builder: Builder, build: Build, scratch: string): Promise<string | undefined> {
  const original = dockerfilePath(build);
  const text = withoutLinkFlags(builder, await dockerfileTextOf(build)) ?? build.dockerfileText;
  if (text === undefined) return original;
  const path = join(scratch, "Dockerfile");
  await writeFile(path, text);
  // An ignore file beside the Dockerfile may keep secrets out of the image.
  if (original && build.dockerfileText === undefined)
    for (const suffix of [".dockerignore", ".containerignore"])
      if (existsSync(original + suffix)) await copyFile(original + suffix, path + suffix);
  return path;
}

/** No value appears in an argument, where other users could read it. */
async function secretArguments(
  { kind, version, isRemote }: Builder,
  { secrets = [] }: Build,
  scratch: string,
): Promise<Command> {
  const { words, env }: Command = { words: [], env: { ...process.env } };
  const isPodman3 = kind === "podman" && version < 400;
  const needsFiles = isPodman3 || (kind === "podman" && isRemote);
  for (const [index, secret] of secrets.entries()) {
    const name = `ARGOSY_BUILD_SECRET_${index}`;
    if ("value" in secret && !needsFiles) {
      env[name] = secret.value;
      words.push(`--secret=id=${secret.id},env=${name}`);
      continue;
    }
    let path = join(scratch, name);
    if ("file" in secret && !/[,"=]/.test(secret.file)) path = secret.file;
    else
      await writeFile(path, "file" in secret ? await readFile(secret.file) : secret.value, { mode: 0o600 });
    // Without the type, podman ignores the file if a variable has the name of the ID.
    words.push(`--secret=id=${secret.id},src=${path}${isPodman3 ? "" : ",type=file"}`);
  }
  return { words, env };
}

async function runBuild({ program, kind }: Builder, { words, env }: Command): Promise<BuildFailure | null> {
  const output = new OutputQueue(() => {});
  const withoutExport = words.filter((word) => !word.startsWith("--cache-to="));
  for (let attempt = 1, args = words; ; attempt++) {
    const exportsCache = args.length > withoutExport.length;
    const child = spawn(program, args, {
      env,
      stdio: ["ignore", 2, kind === "podman" || exportsCache ? "pipe" : 2],
    });
    let tail = "";
    const relay = async (): Promise<void> => {
      for await (const chunk of child.stderr ?? []) {
        tail = (tail + chunk).slice(-errorTailLength);
        output.push(2, chunk);
        await output.flushed();
      }
    };
    const [problem] = await Promise.all([failureOf(child, ""), relay()]);
    if (problem === null) return null;
    if (attempt === buildAttemptsMax) return { problem, errors: tail };
    if (exportsCache && cacheExportError.test(tail)) {
      args = withoutExport;
      output.push(
        2,
        Buffer.from("agent: warning: cannot write to build.cache_to; building again without it\n"),
      );
    } else if (cacheRace.test(tail))
      output.push(2, Buffer.from("podman's build cache changed during the build; building again\n"));
    else return { problem, errors: tail };
  }
}
