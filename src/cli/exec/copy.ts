/** `agent cp`: sends a tar archive through an exec session. Both sides unpack it apart first, so a broken transfer changes nothing. */
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  copyFileSync,
  createReadStream,
  createWriteStream,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { mkdir, mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, posix, resolve, sep } from "node:path";
import type { Readable, Writable } from "node:stream";
import { Stream } from "../../apps/replicas/exec/core/protocol.ts";
import { receive, Sender } from "../../apps/replicas/exec/shell/streams.ts";
import { AgentError, errnoOf, messageOf } from "../../base/errors.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { serviceOf } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { portableOptions, tarEnvironment, tarProgram } from "../volume/tar.ts";
import { startOf } from "./command.ts";
import { lostText, openSession } from "./session.ts";

type Remote = (command: readonly string[], streams: { input?: Readable; output?: Writable }) => Promise<void>;

const errorCharactersMax = 2000;
const notFoundStatus = 127;

/** $1 is the destination, $2 the name in the archive, and $3 the source's name as typed. */
const unpackScript = `set -e
if [ -d "$1" ]; then parent=$1 target=$1/$3; else parent=$(dirname "$1") target=$1; fi
[ -d "$parent" ] || { echo "there is no directory $parent" >&2; exit 1; }
stage=$(mktemp -d "$parent/.agent-cp.XXXXXX" 2>&1) ||
  { echo "cannot write to $parent: \${stage##*: }; choose another directory, or another user with -u" >&2; exit 1; }
trap 'rm -rf "$stage" 2>/dev/null || { chmod -R u+rwX "$stage"; rm -rf "$stage"; }' EXIT
trap 'exit 1' HUP TERM
(cd "$stage" && TAR_OPTIONS= tar -xof -)
case $target in */) [ -d "$stage/$2" ] || { echo "there is no directory $target" >&2; exit 1; } ;; esac
if [ -d "$target" ]; then cp -RPf "$stage/$2/." "$target"; else mv -f "$stage/$2" "$target"; fi`;

/** $1 is the directory, and $2 the name in it. The options are those of `portableOptions`. */
const packScript = `unset TAR_OPTIONS options
case $(tar --version 2>&1) in *bsdtar*) options=--format=gnutar ;; *"(GNU tar)"*) options="--format=gnu --no-unquote" ;; esac
exec tar $options -cf - -C "$1" "./$2"`;

export const handleCopy: Handler = async (given, terminal) => {
  const [source, destination] = [given.text("source"), given.text("destination")];
  const [from, to] = [remotePath(source), remotePath(destination)];
  if (Boolean(from) === Boolean(to) || [source, destination].some((word) => word === "" || word === "-"))
    throw usageError("agent cp needs one local path, such as ./FILE, and one of the form SERVICE:/PATH");
  const { service, path } = (from ?? to)!;
  const remote: Remote = (command, streams) =>
    run(given.with({ service, command, "no-tty": true }), terminal, streams);
  try {
    await (from ? download(path, destination, remote) : upload(source, path, remote));
  } catch (error) {
    if (error instanceof AgentError || !errnoOf(error)) throw error;
    throw failure(`cannot copy ${source} to ${destination}: ${messageOf(error)}`);
  }
  return 0;
};

/** As in Docker, a path in a replica is relative to its root. */
function remotePath(word: string): { service: string; path: string } | null {
  const [, service, path] = /^(\w[\w.@-]*):(.*)$/s.exec(word) ?? [];
  const isDrive = process.platform === "win32" && service?.length === 1;
  return service && !isDrive ? { service, path: `/${path!.replace(/^\/+/, "")}` } : null;
}

/** A path that ends in `/.` stands for the contents of the directory. One that ends in `/` follows a symbolic link. */
export async function upload(source: string, destination: string, remote: Remote): Promise<void> {
  const path = source.endsWith("/") || source.endsWith(sep) ? realpathSync(source) : resolve(source);
  lstatSync(path);
  const [parent, name] = basename(source) === "." ? [path, "."] : [dirname(path), basename(path)];
  await inTemporaryDirectory(tmpdir(), (stage) => {
    tar([...portableOptions().create, "-cf", "archive", "-C", parent, `./${name}`], stage);
    const script = name === "." ? `mkdir -p "$1"\n${unpackScript}` : unpackScript;
    const typedName = name === "." ? name : basename(resolve(source));
    return remote(["sh", "-c", script, "sh", destination, name, typedName], {
      input: createReadStream(join(stage, "archive")),
    });
  });
}

/** The replica chooses what the archive holds, so only the requested name is taken from it, and no device. */
export async function download(source: string, destination: string, remote: Remote): Promise<void> {
  const path = posix.resolve(source);
  const isContents = path === "/" || source.endsWith("/.");
  const [parent, name] =
    isContents || source.endsWith("/") ? [path, "."] : [posix.dirname(path), posix.basename(path)];
  const isDirectory = statSync(destination, { throwIfNoEntry: false })?.isDirectory();
  const target = isDirectory
    ? join(realpathSync(destination), isContents ? "." : posix.basename(path))
    : destination;
  await inTemporaryDirectory(isDirectory ? destination : dirname(destination), async (stage) => {
    const output = createWriteStream(join(stage, "archive"));
    const closed = once(output, "close");
    await Promise.all([
      remote(["sh", "-c", packScript, "sh", parent, name], { output }).finally(() => output.end()),
      closed,
    ]);
    await mkdir(join(stage, "files"));
    tar(
      [
        ...portableOptions().extract,
        "-xf",
        "archive",
        "--no-same-owner",
        "--no-same-permissions",
        "-C",
        "files",
      ],
      stage,
    );
    merge(Buffer.from(join(stage, "files", name)), Buffer.from(target));
  });
}

/** Paths are bytes, because a name need not be UTF-8. */
const inside = (directory: Buffer, name: Buffer): Buffer =>
  Buffer.concat([directory, Buffer.from(sep), name]);

/** Moves files instead of copying them, which keeps their times and hard links. It follows no link at the destination. */
function merge(from: Buffer, to: Buffer): void {
  const stats = lstatSync(from);
  if (stats.isFile() || stats.isSymbolicLink()) move(from, to);
  if (!stats.isDirectory()) return;
  const isNew = !lstatSync(to, { throwIfNoEntry: false })?.isDirectory();
  if (isNew) mkdirSync(to, 0o700);
  chmodSync(from, 0o700);
  for (const name of readdirSync(from, "buffer")) merge(inside(from, name), inside(to, name));
  if (isNew) chmodSync(to, stats.mode);
}

function move(from: Buffer, to: Buffer): void {
  try {
    renameSync(from, to);
  } catch (error) {
    // The destination can contain another file system.
    if (errnoOf(error) !== "EXDEV") throw error;
    const next = inside(to.subarray(0, to.lastIndexOf(sep)), Buffer.from(`.agent-cp.${randomUUID()}`));
    try {
      if (lstatSync(from).isFile()) copyFileSync(from, next);
      else symlinkSync(readlinkSync(from, "buffer"), next);
      lutimesSync(next, new Date(), lstatSync(from).mtime);
      renameSync(next, to);
    } finally {
      rmSync(next, { force: true });
    }
  }
}

async function inTemporaryDirectory(parent: string, work: (path: string) => Promise<void>): Promise<void> {
  const path = await mkdtemp(join(parent, ".agent-cp."));
  const finished = new AbortController();
  const interrupted = once(process, "SIGINT", { signal: finished.signal }).then(() =>
    Promise.reject(failure("the copy was interrupted")),
  );
  try {
    await Promise.race([work(path), interrupted]);
  } finally {
    finished.abort();
    makeWritable(Buffer.from(path));
    rmSync(path, { recursive: true, force: true });
  }
}

/** Only root can delete the contents of a read-only directory. */
function makeWritable(directory: Buffer): void {
  if ((lstatSync(directory).mode & 0o700) !== 0o700) chmodSync(directory, 0o700);
  for (const entry of readdirSync(directory, { withFileTypes: true, encoding: "buffer" }))
    if (entry.isDirectory()) makeWritable(inside(directory, entry.name));
}

function tar(words: readonly string[], cwd: string): void {
  const env = tarEnvironment();
  const { error, status, stderr } = spawnSync(tarProgram, words, { cwd, env, encoding: "utf8" });
  if (error) throw failure(`cannot run tar on this machine (${errnoOf(error)}); install it`);
  if (status !== 0) throw failure(`nothing was copied: ${stderr.split("\n")[0]}`);
}

async function run(
  given: Arguments,
  terminal: Terminal,
  { input, output }: Parameters<Remote>[1],
): Promise<void> {
  const client = await connect(given, terminal);
  const link = await openSession(client, serviceOf(given));
  const result = Promise.withResolvers<number>();
  let errors = "";
  receive(link, (bytes, stream, done) => {
    if (stream !== Stream.errors && output) return void output.write(bytes, done);
    errors = (errors + Buffer.from(bytes)).slice(0, errorCharactersMax);
    done();
  });
  const sendInput = async (): Promise<void> => {
    const error = input && (await new Sender(link).send(input, Stream.input));
    if (error) result.reject(error);
    else link.send({ type: "end" });
  };
  link.listen((message) => {
    if (message.type === "ready") void sendInput();
    else if (message.type === "exit") result.resolve(message.status);
    else if (message.type === "error") result.reject(failure(message.text));
  });
  link.onEnd((reason) => result.reject(failure(lostText(client, reason))));
  link.send(startOf("exec", given, terminal));
  const status = await result.promise.finally(() => link.abort());
  if (status === notFoundStatus)
    throw failure(
      "agent cp needs sh and tar in the replica; for its volumes, use agent volume export ID PATH",
    );
  if (status === 0) return;
  const problem = errors.split("\n")[0] || `status ${status}`;
  const advice = problem.endsWith("Permission denied") ? "; pass -u root, or change the permissions" : "";
  throw failure(`the copy failed in ${serviceOf(given)}: ${problem}${advice}`);
}
