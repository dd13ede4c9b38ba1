/** What an upgrade refuses: files, clusters, hosts and requests. */
import { createHash } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { test } from "tap";
import type { Cluster, HostFacts, Response } from "../../../../src/agent/upgrade/core/cluster.ts";
import { cancel, resume, start } from "../../../../src/agent/upgrade/core/commands.ts";
import { type HostReport, parseReport, permits } from "../../../../src/agent/upgrade/core/records.ts";
import {
  inspectFile,
  inspectFiles,
  saveExecutable,
} from "../../../../src/agent/upgrade/host/executable-file.ts";
import { tryExecutable } from "../../../../src/agent/upgrade/host/installation.ts";
import { serversNamed } from "../../../support/servers.ts";

/** An ELF file of 1000 bytes that ends in its section header table. */
function elf(machine: number): Buffer {
  const bytes = Buffer.alloc(1000);
  bytes.write("\x7fELF\x02\x01", "latin1");
  bytes.write("/argosy/v1", 500);
  bytes.writeUInt16LE(machine, 18);
  bytes.writeBigUInt64LE(936n, 40);
  bytes.writeUInt16LE(64, 58);
  bytes.writeUInt16LE(1, 60);
  return bytes;
}

const x64 = elf(62);
const sha256 = createHash("sha256").update(x64).digest("hex");

test("files", async (t) => {
  const directory = t.testdir();
  const file = (name: string, content: Buffer | string): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  t.match(await inspectFile(file("plain", x64)), { architecture: "x64", sha256, bytes: 1000 });
  t.match(await inspectFile(file("gzip", gzipSync(x64))), { architecture: "x64", sha256, bytes: 1000 });
  t.match(await inspectFile(file("arm", elf(183))), { architecture: "arm64" });
  for (const [content, message] of [
    [x64.subarray(0, 999), /is truncated \(999 of 1000 bytes\)/],
    [gzipSync(x64).subarray(0, 30), /is truncated/],
    [elf(243), /architecture other than/],
    [Buffer.from(x64).fill(0, 500, 510), /is another program/],
    ["", /not a Linux executable/],
    ["#!/bin/sh\n".repeat(20), /not a Linux executable/],
    ["!<arch>\ndebian-binary", /is a Debian package/],
  ] as const)
    await t.rejects(inspectFile(file("bad", content)), message);
  await t.rejects(inspectFile(directory), /it is a directory/);
  await t.rejects(inspectFile(join(directory, "absent")), /no such file/);
  await t.rejects(inspectFiles([file("a", x64), file("b", x64)]), /both for x64/);
});

test("a received file is kept only if it is whole and has the checksum", async (t) => {
  const directory = t.testdir();
  const save = (chunks: Iterable<Buffer>) =>
    saveExecutable(join(directory, "agent"), sha256, Readable.from(chunks));
  function* broken() {
    yield x64.subarray(0, 10);
    throw new Error("aborted");
  }
  await t.rejects(save([elf(183)]), /wrong SHA-256/);
  await t.rejects(save([x64.subarray(0, 500)]), /truncated/);
  await t.rejects(save(broken()), { code: "upgrade.unavailable" });
  t.same(readdirSync(directory), []);
  await save([x64.subarray(0, 3), x64.subarray(3)]);
  t.same(readdirSync(directory), ["agent"]);
});

test("the trial run", async (t) => {
  const directory = t.testdir();
  const files = { staged: join(directory, "staged"), original: join(directory, "original") };
  const prints = (release: object): string => `echo '${JSON.stringify(release)}'`;
  const attempt = (script: string, original = { version: "0.7.0", format: 5 }) => {
    writeFileSync(files.staged, `#!/bin/sh\n${script}`, { mode: 0o755 });
    writeFileSync(files.original, `#!/bin/sh\n${prints(original)}`, { mode: 0o755 });
    return tryExecutable(files);
  };
  t.equal(await attempt(prints({ version: "3.0", format: 9 })), "3.0");
  for (const version of ["0.6.0", "0.1.0"])
    await t.rejects(attempt(prints({ version })), /is an unsafe downgrade, because it cannot read format 5;/);
  t.equal(
    await attempt(prints({ version: "0.6.0" }), { version: "0.6.0" }),
    "0.6.0",
    "a stopped upgrade may go back",
  );
  await t.rejects(attempt("echo GLIBC_9 not found >&2; exit 1"), /not an agent that runs.*GLIBC_9 not found/);
  await t.rejects(attempt("echo hello"), /not an agent/);
});

const report: HostReport = {
  architecture: "x64",
  sha256: "old",
  isChanged: false,
  uptimeMs: 60_000,
  obstacle: null,
  working: ["store"],
  staging: null,
  trial: null,
};

/** The server s, and a host h that differs as given. */
function clusterWith(
  host: Partial<HostFacts>,
  response: Response = report,
  rest: Partial<Cluster> = {},
): Cluster {
  const up = { state: "up", lastContactMs: 1, lastReportMs: 1, isVoter: false } as const;
  return {
    hosts: [
      { ...up, name: "s", role: "server" },
      { ...up, name: "h", role: "worker", ...host },
    ],
    responses: new Map<string, Response>([
      ["s", report],
      ["h", response],
    ]),
    servers: [],
    hasAlarm: false,
    ...rest,
  };
}

const executables = [{ architecture: "x64", sha256, bytes: 1000 }] as const;
const request = {
  id: "u",
  storeId: "1",
  startedBy: "a",
  startedAt: 0,
  timeoutMs: 60_000,
  executables,
  skip: [],
};

test("clusters", async (t) => {
  const packaged = { ...report, obstacle: "was installed from a Debian package" };
  for (const [cluster, message, canSkip] of [
    [clusterWith({ state: "down" }, "unreachable"), /h is down; start it, or pass --skip h/, true],
    [clusterWith({}, "unreachable"), /h does not respond/, true],
    [clusterWith({ version: "0.5.0" }), /h runs 0.5.0, .* upgrade all hosts to 0.6.0 first/, false],
    [clusterWith({}, packaged), /h was installed from a Debian package/, true],
    [clusterWith({}, { ...report, architecture: "arm64" }), /h is an arm64 host, and no file/, true],
    [clusterWith({ role: "server", state: "down" }), /h is down; start or remove it/, false],
    [clusterWith({ role: "server", state: "joining" }), /h is still joining/, false],
    [clusterWith({ role: "server" }, { ...report, working: [] }), /h cannot read the store/, false],
    [
      clusterWith({}, report, { servers: serversNamed(["m"], { down: ["m"] }) }),
      /the member m is unreachable/,
      false,
    ],
    [clusterWith({}, report, { hasAlarm: true }), /alarm/, false],
  ] as const) {
    t.throws(() => start(null, request, cluster), message);
    const skipping = () => start(null, { ...request, skip: ["h"] }, cluster);
    if (canSkip) t.equal(skipping().hosts[1].state, "skipped");
    else t.throws(skipping, message);
  }
  t.equal(start(null, request, clusterWith({}, { ...packaged, sha256 })).hosts[1].state, "upgraded");
  t.throws(() => start(null, { ...request, skip: ["x"] }, clusterWith({})), /no host named x/);
  const running = start(null, request, clusterWith({}));
  t.throws(() => start(running, request, clusterWith({})), /an upgrade is running/);
  for (const command of [resume, cancel])
    t.throws(
      () => command({ ...running, state: "succeeded" }, { skip: [] }),
      /no upgrade is running or stopped/,
    );
});

test("a host acts only as the record permits", async (t) => {
  const running = start(null, request, clusterWith({}));
  const turn = { ...running, current: { host: "h", working: [] } };
  const permitted = (upgrade: typeof running | null, host = "h") =>
    (["stage", "switch", "accept", "finish"] as const)
      .filter((action) => permits(upgrade, host, action))
      .join(" ");
  t.equal(permitted(null), "finish");
  t.equal(permitted(running), "stage");
  t.equal(permitted(turn), "stage switch accept");
  t.equal(permitted(turn, "s"), "stage");
  t.equal(permitted({ ...turn, state: "stopped" }), "");
  t.equal(permitted({ ...turn, state: "cancelled" }), "finish");
});

test("a host's report is input", async (t) => {
  t.same(parseReport(JSON.parse(JSON.stringify(report))), report);
  for (const value of [null, 7, [], { ...report, architecture: "mips" }, { ...report, working: "all" }])
    t.equal(parseReport(value), null);
  const trial = { id: {}, state: "reverted", detail: "x".repeat(10_000) };
  t.same(parseReport({ ...report, trial })!.trial, { id: "", state: "reverted", detail: "x".repeat(600) });
});
