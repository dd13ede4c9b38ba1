/** A cluster made by the built executable's `agent init --no-service`, on loopback addresses of its own, without units or an overlay. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { highestFormat } from "../../src/base/format.ts";
import { findCluster, requestJoin } from "../../src/cli/setup/procedures/join-client.ts";
import { parseToken } from "../../src/cluster/trust/core/token.ts";
import { newKeyPair, randomHex } from "../../src/cluster/trust/host/ca.ts";
import { HostFiles } from "../../src/cluster/trust/host/host-files.ts";
import { attempt } from "../lab/command.ts";
import { builtExecutable } from "./built-agent.ts";
import { rawRequest } from "./raw-request.ts";
import { until } from "./until.ts";

export async function initializedCluster(t, serverFlags = [], executable = builtExecutable) {
  const directory = mkdtempSync(join(tmpdir(), "argosy-init-"));
  chmodSync(directory, 0o755);
  const children = [];
  t.teardown(async () => {
    await Promise.all(
      children.map(
        (child) =>
          child.exitCode === null &&
          child.signalCode === null &&
          child.kill("SIGKILL") &&
          once(child, "exit"),
      ),
    );
    rmSync(directory, { recursive: true, force: true });
  });
  const address = (number) => `127.${100 + (process.pid % 150)}.${(process.pid >> 8) % 256}.${number}`;
  const socketOf = (name) => join(directory, `${name}.sock`);
  const agent = (words, at = "s1") =>
    attempt(["env", "-C", directory, `AGENT_ADMIN_SOCKET=${socketOf(at)}`, executable, ...words.split(" ")]);
  const must = async (words, at) => {
    const { code, stdout, stderr } = await agent(words, at);
    if (code !== 0) throw new Error(`agent ${words}: ${stderr}`);
    return stdout.trim();
  };

  async function run(name, flags = [], program = executable) {
    const words = [
      "run",
      `--data-dir=${join(directory, name)}`,
      `--admin-socket=${socketOf(name)}`,
      "--units=off",
      "--network=off",
      "--bcrypt-cost=4",
      ...flags,
    ];
    const child = spawn(program, words, { stdio: ["ignore", "ignore", "pipe"] });
    children.push(child);
    const running = {
      log: "",
      stop: () => child.kill("SIGKILL") && once(child, "exit"),
      exited: once(child, "close").then(() => true),
    };
    child.stderr.setEncoding("utf8").on("data", (text) => {
      running.log += text;
    });
    await until(`${name} has started`, () => {
      if (child.exitCode !== null) throw new Error(`${name} did not start:\n${running.log}`);
      return running.log.includes("agent started");
    });
    return running;
  }

  /** Does what `agent join` does, but with a machine ID of its own: all hosts here share this machine's. */
  async function enter(name, number, text, more = {}) {
    const token = parseToken(text);
    const { privateKey, publicKey } = newKeyPair();
    const host = { name, address: address(number), machineId: randomHex(16) };
    const request = {
      ...host,
      token: token.id,
      secret: token.secret,
      attempt: randomHex(16),
      version: "0",
      knownFormat: highestFormat,
      publicKey,
      ...more,
    };
    const joined = await requestJoin(await findCluster(token), request);
    const files = new HostFiles(join(directory, name));
    if (joined.clusterKey) await files.writeClusterKey(joined.clusterKey);
    await files.writeAuthorities(joined.authorities);
    await files.writeIdentity(joined.certificate, privateKey);
    await files.writeSettings({
      format: 1,
      cluster: joined.cluster,
      name,
      role: joined.role,
      address: host.address,
      servers: joined.servers,
    });
    return { ...host, joined, tls: { cert: joined.certificate, key: privateKey } };
  }

  await must(`init --no-service --name s1 --data-dir s1 --advertise ${address(1)} --network 10.200.0.0/16`);
  const server = await run(
    "s1",
    serverFlags.map((flag) => flag.replace("DIRECTORY", directory).replace("ADDRESS", address(1))),
  );
  const read = (path) => readFileSync(join(directory, path), "utf8");
  /** One JSON request to the client port of the host at `address(number)`. */
  const call = (number, tls, method, path, body?) =>
    rawRequest(
      `https://${address(number)}:2379`,
      method,
      `/argosy/v1${path}`,
      typeof body === "object" ? JSON.stringify(body) : body,
      {
        ca: read("s1/tls/ca.pem"),
        checkServerIdentity: () => undefined,
        ...tls,
      },
    );
  return { call, directory, address, socketOf, agent, must, run, enter, read, server };
}
