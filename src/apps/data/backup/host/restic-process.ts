/** Runs restic: the host's own, or else its image. Credentials reach it through its environment or a tmpfs, never as arguments. */

import { mkdir, mkdtemp, readFile, rm, statfs, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { messageOf } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/ports.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import type { Program } from "../../../../host/command/program.ts";
import { searchPath } from "../../../../units/supervisor/core/directives/command.ts";
import { memoryFileSystems, kill as sendSignal } from "../../../replicas/driver/host/programs.ts";
import type { FetchTool } from "../../../replicas/images/core/tools.ts";
import { type Access, locationOf, resticError } from "../core/repository.ts";

export interface ResticHost {
  readonly logger?: Logger;
  /** For files that last as long as one command. */
  readonly runDirectory: string;
  readonly cacheDirectory: string;
  readonly commands: Commands;
  readonly fetchImage: FetchTool;
}

export interface Invocation {
  readonly args: readonly string[];
  readonly signal: AbortSignal;
  /** restic is stopped after it has neither read nor reported anything for this long. It would retry a dead server for much longer. */
  readonly stallMs: number;
  /** The working directory, which is the only one with data that a container gets. */
  readonly directory?: { readonly path: string; readonly mode: "ro" | "rw" };
  readonly input?: AsyncIterable<Uint8Array>;
  /** Must read to the end. It calls `advanced` on signs of progress. */
  readonly read: (output: Readable, advanced: () => void) => Promise<void>;
  readonly onWritten?: (totalBytes: number) => void;
  /** Accepts exit status 3: some files vanished or could not be read. */
  readonly mayBeIncomplete?: boolean;
}

const inheritedVariables = /^(?:https?|no)_proxy$/i;
/** In the container. The parent of a host path may be / or /etc, and must not hide the image's. */
const workDirectory = "/argosy-data";
const pollMs = 1000;
/** More than a failing retry loop reads. */
const activityBytes = 16 * 1024;
const stopGraceMs = 3000;

/** Rejects with ServiceError, with the signal's reason, or with the error of `input`. */
export async function runRestic(access: Access, invocation: Invocation, host: ResticHost): Promise<void> {
  invocation.signal.throwIfAborted();
  await mkdir(host.runDirectory, { recursive: true, mode: 0o700 });
  await mkdir(host.cacheDirectory, { recursive: true, mode: 0o700 });
  const files = await mkdtemp(`${host.runDirectory}/restic-`);
  const kill = new AbortController();
  try {
    const { words, environment } = await commandLine(access, invocation, { ...host, files });
    const program = await host.commands.start(words[0]!, words.slice(1), {
      environment,
      signal: kill.signal,
    });
    await supervise(program, { access, invocation, pidFile: `${files}/pid`, kill });
  } finally {
    await rm(files, { recursive: true, force: true });
  }
}

async function supervise(
  { stdin, stdout, ended }: Program,
  context: { access: Access; invocation: Invocation; pidFile: string; kill: AbortController },
): Promise<void> {
  const { access, invocation, pidFile, kill } = context;
  const { stallMs, input, read, onWritten, mayBeIncomplete } = invocation;
  const failed = new AbortController();
  const signal = AbortSignal.any([invocation.signal, failed.signal]);
  const pid = async (): Promise<number> => Number(await readFile(pidFile, "utf8").catch(() => 0));
  let [idleMs, readBytes, isStalled, hasEnded] = [0, 0, false, false];
  let killing: NodeJS.Timeout | undefined;
  // Before 0.17, restic removes its lock only on SIGINT.
  const stop = async (): Promise<void> => {
    killing ??= setTimeout(() => kill.abort(), stopGraceMs);
    const target = await pid();
    if (target > 1 && !hasEnded) sendSignal(target, "SIGINT");
  };
  const poll = setInterval(async () => {
    const counters = await readFile(`/proc/${await pid()}/io`, "utf8").catch(() => "");
    const [, total, written] = (/rchar: (\d+)\s+wchar: (\d+)/.exec(counters) ?? []).map(Number);
    if (written) onWritten?.(written);
    const hasRead = total !== undefined && total >= readBytes + activityBytes;
    if (hasRead) readBytes = total;
    // Unread output means that restic is waiting for its reader.
    idleMs = hasRead || stdout.readableLength > 0 ? 0 : idleMs + pollMs;
    if (idleMs < stallMs || isStalled || hasEnded) return;
    isStalled = true;
    await stop();
  }, pollMs);
  if (signal.aborted) void stop();
  signal.addEventListener("abort", stop);
  // A failed input stops restic without closing the pipe, which restic would take for the end of the data.
  async function* guarded(): AsyncIterable<Uint8Array> {
    try {
      yield* input ?? [];
    } catch (error) {
      if (!hasEnded) failed.abort(error);
      await ended;
    }
  }
  pipeline(guarded, stdin).catch(() => {});
  const reading = read(stdout, () => {
    idleMs = 0;
  }).catch((error: unknown) => failed.abort(error));
  const { status, errors } = await ended;
  hasEnded = true;
  clearInterval(poll);
  clearTimeout(killing);
  signal.removeEventListener("abort", stop);
  await reading;
  if (isStalled && !invocation.signal.aborted)
    throw resticError(`${errors}\nFatal: timed out after ${stallMs / 1000} s without progress`, access);
  signal.throwIfAborted();
  if (status !== 0 && !(status === 3 && mayBeIncomplete)) throw resticError(errors, access);
}

async function commandLine(
  { repository, image, credentials }: Access,
  { args, directory, signal }: Invocation,
  { commands, cacheDirectory, fetchImage, logger, files }: ResticHost & { readonly files: string },
): Promise<{ words: string[]; environment: Record<string, string> }> {
  const { password, s3AccessKey, s3SecretKey, s3Region, s3Cacert, sshKey, sshKnownHosts } = credentials;
  const location = locationOf(repository);
  const file = async (name: string, text: string): Promise<string> => {
    if (!memoryFileSystems.includes((await statfs(files)).type))
      throw unavailable("the repository's credentials are only written to memory; mount a tmpfs on /run");
    await writeFile(`${files}/${name}`, `${text}\n`, { mode: 0o600 });
    return `${files}/${name}`;
  };
  const flags = [`--repo=${repository}`, `--cache-dir=${cacheDirectory}`];
  if (s3Cacert) flags.push(`--cacert=${await file("ca", s3Cacert)}`);
  if (s3Region) flags.push(`--option=s3.region=${s3Region}`);
  if (location.type === "sftp") {
    const options = [
      `IdentityFile=${await file("key", sshKey ?? "")}`,
      `UserKnownHostsFile=${await file("known-hosts", sshKnownHosts ?? "")}`,
      `Port=${location.port ?? 22}`,
      ...["IdentitiesOnly=yes", "BatchMode=yes", "StrictHostKeyChecking=yes"],
      ...["ConnectTimeout=15", "ServerAliveInterval=15"],
    ].map((option) => `-o ${option}`);
    flags.push(`--option=sftp.command=ssh -F /dev/null ${options.join(" ")} ${location.destination} -s sftp`);
  }
  const inherited = Object.entries(process.env).filter(([name]) => inheritedVariables.test(name));
  const environment = { ...Object.fromEntries(inherited), PATH: searchPath.join(":") };
  const common = { TZ: "UTC", RESTIC_PROGRESS_FPS: "1" };
  const restic = commands.find("restic");
  if (restic) {
    const script = 'echo $$ >"$0" && cd "$1" && shift && exec "$@"';
    const keys = s3AccessKey && { AWS_ACCESS_KEY_ID: s3AccessKey, AWS_SECRET_ACCESS_KEY: s3SecretKey ?? "" };
    return {
      words: ["sh", "-c", script, `${files}/pid`, directory?.path ?? "/", restic, ...flags, ...args],
      environment: { ...environment, ...common, ...keys, RESTIC_PASSWORD: password },
    };
  }
  if (!commands.find("podman")) throw unavailable("neither restic nor podman is installed; install restic");
  const tryOut = async (name: string): Promise<void> => {
    const words = [
      "run",
      "--rm",
      "--pull=never",
      "--log-driver=none",
      "--network=none",
      "--entrypoint=restic",
    ];
    const { status, errors } = await commands.run("podman", [...words, "--", name, "version"], {
      environment,
      timeoutMs: 60_000,
    });
    if (status !== 0) throw unavailable(`restic version failed: ${errors.trim()}`);
  };
  const localName = await fetchImage(image, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    throw unavailable(`${messageOf(error)}; or install restic, or run agent backup setup --image`);
  });
  await fetchImage(image, signal, tryOut).catch((error: unknown) => {
    signal.throwIfAborted();
    logger?.warn(
      { image, problem: messageOf(error) },
      "cannot use the refreshed image of restic; using the previous one",
    );
  });
  // podman saves a container's environment on disk.
  const profile = `[default]\naws_access_key_id="""${s3AccessKey}"""\naws_secret_access_key="""${s3SecretKey}"""`;
  const variables = {
    ...common,
    RESTIC_PASSWORD_FILE: await file("password", password),
    ...(s3AccessKey && { AWS_SHARED_CREDENTIALS_FILE: await file("s3", profile) }),
  };
  const mounts = [
    { path: files, mode: "ro" },
    { path: cacheDirectory, mode: "rw" },
    ...(location.type === "directory" ? [{ path: location.path, mode: "rw" }] : []),
  ];
  const words = [
    ...["podman", "run", "--rm", "--interactive", "--pull=never", "--log-driver=none", "--network=host"],
    // restic takes a lock for stale if it has this host name and its process is not visible.
    `--hostname=${hostname().slice(0, 50)}-restic`,
    ...["--security-opt=label=disable", "--cap-add=DAC_READ_SEARCH,MKNOD,SYS_ADMIN", "--user=0"],
    // containers.conf may set a user namespace, in which files have other owners.
    "--userns=host",
    ...[`--pidfile=${files}/pid`, `--workdir=${directory ? workDirectory : "/"}`, "--entrypoint=restic"],
    ...mounts.map(({ path, mode }) => `--volume=${path}:${path}:${mode}`),
    ...(directory ? [`--volume=${directory.path}:${workDirectory}:${directory.mode}`] : []),
    ...Object.entries(variables).map(([name, value]) => `--env=${name}=${value}`),
  ];
  return { words: [...words, "--", localName, ...flags, ...args], environment };
}
