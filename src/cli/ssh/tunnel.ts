/**
 * `--tunnel HOST`: fleet's API of another host, on a socket of ours. One `ssh` forwards it for as long as this process lives: what it runs
 * there ends with its standard input.
 */

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { localUrl } from "../../base/address-text.ts";
import { originalEnvironment } from "../../base/runtime-variables.ts";
import type { Arguments } from "../command.ts";
import { failure, usageError } from "../errors.ts";
import { sshFlags, sshPlace } from "./options.ts";

/** Resolves with the path of the socket once it can be connected to. Throws CliError. */
export async function openTunnel(given: Arguments, host: string, endpoint: string): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "argosy-tunnel-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, "fleet.sock");
  const words = [
    ...sshFlags(given),
    "-T",
    "-o",
    "ExitOnForwardFailure=yes",
    "-L",
    `${path}:${targetOf(endpoint)}`,
    ...sshPlace("tunnel", host),
    "echo open; cat >/dev/null",
  ];
  const child = spawn("ssh", words, { stdio: ["pipe", "pipe", "inherit"], env: originalEnvironment() });
  child.stdin.on("error", () => {});
  await new Promise<void>((resolve, reject) => {
    child.once("error", () => reject(failure("--tunnel: ssh is not installed on this host")));
    child.once("exit", (code) => reject(failure(`--tunnel: ssh to ${host} exited with ${code}`)));
    child.stdout.once("data", () => resolve());
  });
  return path;
}

/** What is to be reached from there, as `ssh -L` writes it. Throws `cli.usage`. */
function targetOf(endpoint: string): string {
  const url = URL.parse(localUrl(endpoint));
  if (url?.protocol === "unix:" || url?.protocol === "file:") return decodeURIComponent(url.pathname);
  if (url?.protocol === "http:") return `${url.hostname}:${url.port || "80"}`;
  throw usageError(`--endpoint: "${endpoint}" is not a URL such as unix:///var/run/fleet.sock`);
}
