/** A release on a local server: its install script, and the installed client's download of the executables. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import type { RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { completeRelease, releaseUrlOf } from "../../build/release.ts";
import { sha256 } from "../../build/runtime/content-file.ts";
import { agentVersion } from "../../src/base/version.ts";
import { Arguments } from "../../src/cli/command.ts";
import { download } from "../../src/cli/setup/download.ts";
import { findExecutable } from "../../src/cli/setup/executables.ts";
import { attempt } from "../lab/command.ts";
import { serve } from "./local-server.ts";

tap.setTimeout(600_000);
const scratch = mkdtempSync(join(tmpdir(), "argosy-download-"));
process.once("exit", () => rmSync(scratch, { recursive: true, force: true }));
const newDirectory = () => mkdtempSync(join(scratch, "with space-"));
const terminalWith = (environment = {}) => ({ environment, complain() {} });

function executable(arch: string, build = ""): Buffer {
  const header = Buffer.alloc(64);
  header.write("\x7fELF\x02\x01", "latin1");
  header.writeUInt16LE(arch === "x64" ? 62 : 183, 18);
  return Buffer.concat([header, Buffer.from(`/argosy/v1${build}`)]);
}
const content = gzipSync(executable("x64"));
const releaseAt = (url: string, name = "file") => ({
  url,
  files: { [name]: { sha256: sha256(content), bytes: content.length } },
});

test("a failed download says why and leaves no file", async (t) => {
  const cases: Record<string, RequestListener> = {
    "status 404": (_, response) => response.writeHead(404).end(),
    "wrong SHA-256": (_, response) => response.end(Buffer.alloc(content.length)),
    "received 5 of": (_, response) => response.end(content.subarray(0, 5)),
    "larger than": (_, response) => response.write(Buffer.alloc(1000)),
    aborted: (_, response) => response.write("x", () => response.socket.end()),
    "more than 5 redirects": (_, response) => response.writeHead(302, { location: "again" }).end(),
    "without HTTPS": (_, response) => response.writeHead(302, { location: "file:///file" }).end(),
    "no data for": (_, response) => response.write("x"),
  };
  const directory = newDirectory();
  for (const [reason, listener] of Object.entries(cases)) {
    const idleMs = reason === "no data for" ? 200 : undefined;
    await t.rejects(
      download(releaseAt(await serve(t, listener)), join(directory, "file"), terminalWith(), idleMs),
      new RegExp(reason),
    );
  }
  t.same(readdirSync(directory), []);
});

test("a download uses the proxy", async (t) => {
  const proxy = await serve(t, ({ url }, response) =>
    response.end(url === "http://releases.invalid/file" ? content : ""),
  );
  const path = join(newDirectory(), "file");
  await download(releaseAt("http://releases.invalid"), path, terminalWith({ HTTP_PROXY: proxy }));
  t.same(readFileSync(path), content);
});

test("a new cluster gets the client's executable, and a new host the cluster's", async (t) => {
  const [client, config, script] = [newDirectory(), newDirectory(), process.argv[1]];
  process.argv[1] = join(client, "agent.js");
  t.teardown(() => process.argv.splice(1, 1, script));
  writeFileSync(process.argv[1], "");
  const name = `agent-${agentVersion}-linux-x64.gz`;
  const found = async (version?: string) =>
    (await findExecutable(new Arguments({}), terminalWith({ XDG_CONFIG_HOME: config }), "x64", version))
      .sha256;
  await t.rejects(found(), /pass it with --executable/);
  const [first, second] = [executable("x64", "1"), executable("x64", "2")];
  writeFileSync(join(client, name), gzipSync(first));
  t.equal(await found(), sha256(first));
  writeFileSync(join(client, name), gzipSync(second));
  t.equal(await found(agentVersion), sha256(first), "the cluster's build outlives its client");
  t.equal(await found(), sha256(second));
  const url = await serve(t, (_, response) => response.end(content));
  writeFileSync(join(client, "release.json"), JSON.stringify(releaseAt(url, name)));
  t.equal(await found(), sha256(executable("x64")), "a released client ignores other builds");
  t.equal(await found(agentVersion), sha256(executable("x64")));
  await t.rejects(found("0.4.0"), /needs the release file agent-0.4.0-linux-x64.gz/);
});

test("the release's URL is safe in a script", async (t) => {
  t.equal(releaseUrlOf("https://example.com/a/v1.0.0-rc.1/"), "https://example.com/a/v1.0.0-rc.1");
  for (const url of ["", "example.com", "https://example.com/it's", "https://a:b@example.com"])
    t.throws(() => releaseUrlOf(url), /invalid --url/);
});

test("a published release", async (t) => {
  const { version } = JSON.parse(readFileSync(`${root}package.json`, "utf8"));
  const [published, home] = [newDirectory(), newDirectory()];
  const architectures = ["x64", "arm64"];
  const nameOf = (arch: string) => `agent-${version}-linux-${arch}.gz`;
  let fault: RequestListener | undefined;
  const url = await serve(t, (request, response) => {
    const name = basename(request.url);
    if (request.url.startsWith("/v/")) response.writeHead(302, { location: `/storage/${name}` }).end();
    else if (fault && name !== "install.sh") fault(request, response);
    else response.end(readFileSync(join(published, name)));
  });
  for (const arch of architectures) writeFileSync(join(published, nameOf(arch)), gzipSync(executable(arch)));
  await completeRelease(published, architectures.map(nameOf), `${url}/v`);
  const env = [
    "env",
    "-i",
    `--chdir=${home}`,
    `HOME=${home}`,
    `PATH=${dirname(process.execPath)}:${process.env.PATH}`,
  ];
  const install = (prefix: string, flags = "") =>
    attempt([...env, "sh", "-c", `curl -fsSL ${url}/v/install.sh | sh -s -- --prefix "$0" ${flags}`, prefix]);

  await t.test("install.sh installs only files with the right checksum", async (t) => {
    const prefix = newDirectory();
    fault = (_, response) => response.end(gzipSync("other"));
    for (const flags of ["", "--executable"])
      t.match(await install(prefix, flags), { code: 1, stderr: /wrong SHA-256/ });
    fault = (_, response) => response.writeHead(404).end();
    t.match(await install(prefix), { code: 1, stderr: /cannot download/ });
    t.same(readdirSync(join(prefix, "bin")), []);
    fault = undefined;
    writeFileSync(join(prefix, "bin/agent"), "another program");
    t.match(await install(prefix, "--executable"), { code: 1, stderr: /is another program/ });
    writeFileSync(join(prefix, "bin/agent"), executable(process.arch, "older"));
    t.match(await install(prefix, "--executable"), { code: 0 });
    t.match(await install(prefix), { code: 0, stdout: /Installed argosy in/ });
    t.same(readFileSync(join(prefix, "bin/agent")), executable(process.arch), "another agent stays");
    t.match(await attempt([...env, join(prefix, "bin/argosy"), "version"]), { stdout: version });
    t.match(await install(home), { code: 0, stdout: /Installed agent and argosy in/ });
  });

  await t.test("agent upgrade downloads the executables once, and verifies them each time", async (t) => {
    let clusterVersion = "0.4.0";
    let offered: string[];
    const cluster = await serve(t, async (request, response) => {
      if (request.method === "GET")
        return response.end(JSON.stringify({ self: { version: clusterVersion } }));
      offered = (await json(request)).executables.map((each) => each.sha256);
      return response.end(JSON.stringify({ hosts: [], attempt: 1 }));
    });
    const upgrade = [...env, join(home, "bin/agent"), "upgrade", `--endpoint=${cluster}`, "--match-client"];
    t.match(await attempt(upgrade.slice(0, -1)), { code: 2 }, "not without being asked");
    const downloads = join(home, ".config/argosy/releases/downloads");

    const interrupted = spawn(upgrade[0], upgrade.slice(1));
    fault = (_, response) => response.write("x", () => interrupted.kill("SIGINT"));
    t.same(await once(interrupted, "exit"), [null, "SIGINT"]);
    t.notOk(existsSync(downloads));
    fault = undefined;
    mkdirSync(downloads, { recursive: true });
    writeFileSync(join(downloads, nameOf("x64")), "damaged");
    t.match(await attempt(upgrade), { code: 0, stderr: /ignoring .*\nDownloading .*\nDownloading / });
    t.same(
      offered,
      architectures.map((arch) => sha256(executable(arch))),
    );
    t.match(await attempt(upgrade), { code: 0, stderr: /^$/ });
    clusterVersion = "100.0.0";
    t.match(await attempt(upgrade), { code: 1, stderr: /newer than this client/ });
  });
});
