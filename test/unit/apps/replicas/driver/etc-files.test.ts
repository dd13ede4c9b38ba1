import { execFileSync, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { test } from "tap";
import { writeEtcFiles, writeResolver } from "../../../../../src/apps/replicas/driver/host/network.ts";

type Unit = Parameters<typeof writeResolver>[0];
type Host = Parameters<typeof writeResolver>[1];

const host = {
  local: { podOf: () => [] },
  dns: { nameservers: async () => ["10.0.0.1"] },
} as unknown as Host;

/**
 * Opening a FIFO blocks as a replica's file lease would. The reader opens it when the event loop tells it to, or else after a timeout,
 * which is the only way out of a synchronous write.
 */
async function writeToBlockedFile(path: string, write: () => Promise<void>): Promise<string> {
  execFileSync("mkfifo", [path]);
  const reader = spawn("bash", ["-c", 'read -t 20 || echo the event loop was blocked; cat "$0"', path]);
  const writing = write();
  await setImmediate();
  reader.stdin.on("error", () => {}).end("\n");
  return (await Promise.all([text(reader.stdout), writing]))[0];
}

function unitIn(directory: string): Unit {
  const names = ["resolver", "containerResolver", "hosts", "address"];
  const files = Object.fromEntries(names.map((name) => [name, `${directory}/${name}`]));
  const settings = { network: "overlay", container: {} };
  // Not a memory file system, so nothing is mounted there.
  const etcDirectory = "/proc";
  return { files: { ...files, resolverDirectory: directory, etcDirectory }, settings } as unknown as Unit;
}

test("a blocked resolv.conf of a replica does not block the agent", async (t) => {
  const unit = unitIn(t.testdir());
  const content = await writeToBlockedFile(unit.files.resolver, () => writeResolver(unit, host));
  t.match(content, /^nameserver 10\.0\.0\.1$/m);
  t.notMatch(content, /blocked/);
});

test("a blocked resolv.conf of a container does not block the agent", async (t) => {
  const unit = unitIn(t.testdir());
  writeFileSync(unit.files.resolver, "nameserver 10.0.0.2\n");
  const content = await writeToBlockedFile(unit.files.containerResolver, () => writeEtcFiles(unit, 1, host));
  t.equal(content, "nameserver 10.0.0.2\n");
});
