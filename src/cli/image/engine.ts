/** Runs the local podman or Docker. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { Commands } from "../../host/command/commands.ts";
import { failure } from "../errors.ts";

export type Engine = "podman" | "docker";

/** An engine that responds. */
export interface Builder {
  readonly program: Engine;
  /** The program `docker` can be any of these. `classic` is Docker without buildx. */
  readonly kind: "podman" | "buildx" | "classic";
  /** 100 times the major version, plus the minor version. */
  readonly version: number;
  readonly isRemote: boolean;
}

/** For a daemon or virtual machine that accepts a connection and does not respond. */
const probeTimeoutMs = 30_000;

export const ownArchitecture: string = process.arch === "x64" ? "amd64" : process.arch;

function isInstalled(engine: Engine): boolean {
  if (process.platform === "win32") return !spawnSync(engine, ["--version"], { stdio: "ignore" }).error;
  return new Commands().find(engine, process.env.PATH === undefined ? ["/usr/bin", "/bin"] : []) !== null;
}

/** `chosen` is the value of --engine. */
function installedEngines(chosen: string | undefined): [Engine, ...Engine[]] {
  const [first, ...rest] = (["podman", "docker"] as const).filter(
    (engine) => (chosen ?? engine) === engine && isInstalled(engine),
  );
  if (first) return [first, ...rest];
  throw failure(
    chosen
      ? `${chosen} is not installed, or not in PATH`
      : "neither podman nor Docker is in PATH; install one, or push an archive with agent image push --archive",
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

export async function query(
  engine: Engine,
  args: readonly string[],
  timeout?: number,
): Promise<{ output: string; problem: string | null }> {
  const child = spawn(engine, args, { stdio: ["ignore", "pipe", "pipe"], timeout, killSignal: "SIGKILL" });
  const [output, problem] = await Promise.all([text(child.stdout), failureOf(child)]);
  return { output: output.trim(), problem };
}

/** The engine that has the image. If both have different ones, either choice could deploy stale code. */
export async function engineWith(image: string, chosen: string | undefined): Promise<Engine> {
  const results = await Promise.all(
    installedEngines(chosen).map(async (engine) => ({
      engine,
      ...((await isManifestList(engine, image))
        ? { output: "list", problem: null }
        : await query(engine, ["image", "inspect", "--format={{json .RootFS.Layers}}", "--", image])),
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

/** Given a list, podman's commands for images see only the entry for this machine. */
export async function isManifestList(engine: Engine, image: string): Promise<boolean> {
  return (
    (await query(engine, ["manifest", "exists", image])).problem === null &&
    (await versionOf(engine)).isPodman
  );
}

/** Null if the engine lacks the image. */
export async function imageArchitecture(engine: Engine, image: string): Promise<string | null> {
  const { output, problem } = await query(engine, [
    "image",
    "inspect",
    "--format={{.Architecture}}",
    "--",
    image,
  ]);
  return problem === null ? output : null;
}

/** podman prints the name that it was called by, and Docker prints "Docker". */
async function versionOf(engine: Engine): Promise<{ isPodman: boolean; version: number }> {
  const { output } = await query(engine, ["--version"], probeTimeoutMs);
  const [, major, minor] = /(\d+)\.(\d+)/.exec(output) ?? [];
  return {
    isPodman: engine === "podman" || /^(podman|docker)\S* version [^,]*$/m.test(output),
    version: major ? Number(major) * 100 + Number(minor) : Number.POSITIVE_INFINITY,
  };
}

/** A string says why the engine does not work. */
async function probe(program: Engine): Promise<Builder | string> {
  const { isPodman, version } = await versionOf(program);
  const words = isPodman ? ["info", "--format={{.Host.ServiceIsRemote}}"] : ["version"];
  const { output, problem } = await query(program, words, probeTimeoutMs);
  if (problem !== null) return `${program}: ${problem}`;
  if (isPodman) return { program, kind: "podman", version, isRemote: output === "true" };
  const hasBuildx =
    process.env.DOCKER_BUILDKIT !== "0" &&
    (await query(program, ["buildx", "version"], probeTimeoutMs)).problem === null;
  return { program, kind: hasBuildx ? "buildx" : "classic", version, isRemote: true };
}

/** The first engine that responds and is suitable, or else the first that responds. */
export async function findBuilder(
  chosen: string | undefined,
  isSuitable: (builder: Builder) => boolean,
): Promise<Builder> {
  const problems: string[] = [];
  let fallback: Builder | undefined;
  for (const program of installedEngines(chosen)) {
    const found = await probe(program);
    if (typeof found === "string") problems.push(found);
    else if (isSuitable(found)) return found;
    else fallback ??= found;
  }
  if (fallback) return fallback;
  throw failure(
    `cannot build, because no container engine responds (${problems.join("; ")}); start Docker, or run podman machine start`,
  );
}
