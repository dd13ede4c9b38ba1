/** Runs the local podman or Docker. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import type { Build } from "../../apps/formats/draft.ts";
import { Commands } from "../../host/command/commands.ts";
import { failure } from "../errors.ts";
import { OutputQueue } from "../output-queue.ts";

export type Engine = "podman" | "docker";

export const ownArchitecture: string = process.arch === "x64" ? "amd64" : process.arch;

function isInstalled(engine: Engine): boolean {
  if (process.platform === "win32") return !spawnSync(engine, ["--version"], { stdio: "ignore" }).error;
  return new Commands().find(engine) !== null;
}

/** `chosen` is the value of --engine. */
export function installedEngines(chosen: string | undefined): [Engine, ...Engine[]] {
  const [first, ...rest] = (["podman", "docker"] as const).filter(
    (engine) => (chosen ?? engine) === engine && isInstalled(engine),
  );
  if (first) return [first, ...rest];
  throw failure(
    chosen
      ? `${chosen} is not installed`
      : "neither podman nor Docker is installed; install one, or push an archive with agent image push --archive",
  );
}

/** Resolves with its error output if it fails. */
export async function failureOf(
  child: ChildProcess,
  errors: Promise<string> | string = child.stderr ? text(child.stderr) : "",
): Promise<string | null> {
  const [status] = await once(child, "close").catch((error: Error) =>
    Promise.reject(failure(`cannot run ${child.spawnfile} (${error.message})`)),
  );
  if (status === 0) return null;
  return (
    (await errors)
      .trim()
      .split("\n")
      .at(-1)
      ?.replace(/^Error:? /, "") || `exit status ${status ?? child.signalCode}`
  );
}

async function query(
  engine: Engine,
  args: readonly string[],
): Promise<{ output: string; problem: string | null }> {
  const child = spawn(engine, args, { stdio: ["ignore", "pipe", "pipe"] });
  const [output, problem] = await Promise.all([text(child.stdout), failureOf(child)]);
  return { output: output.trim(), problem };
}

/** The engine that has the image. If both have different ones, either choice could deploy stale code. */
export async function engineWith(image: string, chosen: string | undefined): Promise<Engine> {
  const results = await Promise.all(
    installedEngines(chosen).map(async (engine) => ({
      engine,
      ...(await query(engine, ["image", "inspect", "--format={{json .RootFS.Layers}}", "--", image])),
    })),
  );
  const [first, second = first] = results.filter(({ problem }) => problem === null);
  if (first?.output !== second?.output)
    throw failure(`podman and Docker have different images named ${image}; choose one with --engine`);
  if (first) return first.engine;
  const problems = results.map(({ engine, problem }) => `${engine}: ${problem}`).join("; ");
  const isMissing = results.every(({ problem }) => /no such|not known|failed to find/i.test(problem!));
  throw failure(
    `cannot read the local image ${image} (${problems})${isMissing ? "; build it, or pass --archive" : ""}`,
  );
}

/** Whether the engine runs as a service, which may be on another machine, and cannot push to this process. */
export async function isRemote(engine: Engine): Promise<boolean> {
  return (
    engine === "docker" ||
    (await query(engine, ["info", "--format={{.Host.ServiceIsRemote}}"])).output === "true"
  );
}

/** podman 4 replaced --pull-always with a value of --pull. */
async function pullFlag(engine: Engine): Promise<string> {
  if (engine === "docker") return "--pull";
  return / 3\./.test((await query(engine, ["--version"])).output) ? "--pull-always" : "--pull=always";
}

/** podman's cache lookup fails if any image is removed meanwhile, as the agent on a cluster host does (containers/buildah#5674). */
const cacheRace = /^Error: .*(checking if cached image exists|layer not known)/m;
const buildAttemptsMax = 3;
const errorTailLength = 8192;

async function runBuild(engine: Engine, args: readonly string[]): Promise<string | null> {
  const output = new OutputQueue(() => {});
  for (let attempt = 1; ; attempt++) {
    const child = spawn(engine, args, { stdio: ["ignore", 2, engine === "podman" ? "pipe" : 2] });
    let tail = "";
    const relay = async (): Promise<void> => {
      for await (const chunk of child.stderr ?? []) {
        tail = (tail + chunk).slice(-errorTailLength);
        output.push(2, chunk);
        await output.flushed();
      }
    };
    const [problem] = await Promise.all([failureOf(child, ""), relay()]);
    if (problem === null || attempt === buildAttemptsMax || !cacheRace.test(tail)) return problem;
    output.push(2, Buffer.from("podman's build cache changed during the build; building again\n"));
  }
}

/** The builder's output goes to standard error. */
export async function buildImage(engine: Engine, image: string, build: Build): Promise<void> {
  const { context, dockerfile, target, network, args, labels } = build;
  const isForeign = build.platform !== undefined && build.platform !== `linux/${ownArchitecture}`;
  // Given a platform, some versions of podman contact the registry even for a base image that they have.
  const platform = isForeign || (await isRemote(engine)) ? build.platform : undefined;
  const options = Object.entries({ file: dockerfile, target, network, platform }).filter(
    ([, value]) => value !== undefined,
  );
  const words = [
    ...["build", `--tag=${image}`, ...options.map(([name, value]) => `--${name}=${value}`)],
    // podman's own format drops HEALTHCHECK and SHELL.
    ...(engine === "podman" ? ["--format=docker"] : []),
    ...(build.noCache ? ["--no-cache"] : []),
    ...(build.pull ? [await pullFlag(engine)] : []),
    ...Object.entries(args).map(([name, value]) => `--build-arg=${name}=${value}`),
    ...Object.entries(labels).map(([name, value]) => `--label=${name}=${value}`),
  ];
  const problem = await runBuild(engine, [...words, context]);
  if (problem === null) return;
  const advice = isForeign ? `; RUN steps for ${platform} need emulation, such as qemu-user-static` : "";
  throw failure(`${engine} failed to build ${image} (${problem})${advice}; nothing was deployed`);
}
