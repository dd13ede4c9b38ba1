/** Runs the local podman or Docker. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import type { Build } from "../../apps/formats/draft.ts";
import { Commands } from "../../host/command/commands.ts";
import { failure } from "../errors.ts";

export type Engine = "podman" | "docker";

/** `chosen` is the value of --engine. */
export function installedEngines(chosen: string | undefined): [Engine, ...Engine[]] {
  const commands = new Commands();
  const [first, ...rest] = (["podman", "docker"] as const).filter(
    (engine) => (chosen ?? engine) === engine && commands.find(engine),
  );
  if (first) return [first, ...rest];
  throw failure(
    chosen
      ? `${chosen} is not installed`
      : "neither podman nor Docker is installed; install one, or push an archive with agent image push --archive",
  );
}

/** Resolves with its error output if it fails. */
export async function failureOf(child: ChildProcess): Promise<string | null> {
  const errors = child.stderr ? text(child.stderr) : "";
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

/** The first engine that has the image. */
export async function engineWith(image: string, chosen: string | undefined): Promise<Engine> {
  const problems: string[] = [];
  for (const engine of installedEngines(chosen)) {
    const problem = await failureOf(
      spawn(engine, ["image", "inspect", "--", image], { stdio: ["ignore", "ignore", "pipe"] }),
    );
    if (problem === null) return engine;
    problems.push(`${engine}: ${problem}`);
  }
  throw failure(`there is no local image ${image} (${problems.join("; ")}); build it, or pass --archive`);
}

/** The builder's output goes to standard error. */
export async function buildImage(engine: Engine, image: string, build: Build): Promise<void> {
  const { context, dockerfile, target, network, platform, args, labels } = build;
  const options = Object.entries({ file: dockerfile, target, network, platform }).filter(
    ([, value]) => value !== undefined,
  );
  const words = [
    ...["build", `--tag=${image}`, ...options.map(([name, value]) => `--${name}=${value}`)],
    // podman's own format drops HEALTHCHECK and SHELL.
    ...(engine === "podman" ? ["--format=docker"] : []),
    ...(build.noCache ? ["--no-cache"] : []),
    ...(build.pull ? [engine === "podman" ? "--pull-always" : "--pull"] : []),
    ...Object.entries(args).map(([name, value]) => `--build-arg=${name}=${value}`),
    ...Object.entries(labels).map(([name, value]) => `--label=${name}=${value}`),
  ];
  const problem = await failureOf(spawn(engine, [...words, context], { stdio: ["ignore", 2, 2] }));
  if (problem !== null)
    throw failure(`${engine} failed to build ${image} (${problem}); nothing was deployed`);
}
