/** The output of `npm run package`: checksums, the .deb on a host with systemd, and the other architecture under qemu-user. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tap, { test } from "tap";
import { buildDeb } from "../../build/deb.ts";
import { root } from "../../build/platform.ts";
import { must } from "../lab/command.ts";
import { Lab, skipReason } from "../lab/hosts.ts";
import { BuiltAgent, base64, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { until } from "../support/until.ts";

tap.setTimeout(1_200_000);
const skip = notBuilt || (!existsSync("/usr/bin/dpkg-deb") && "needs dpkg-deb");
const noLab = skip || ((await skipReason()) ?? false);
const emulator = "/usr/bin/qemu-aarch64";
const libraries = "/usr/aarch64-linux-gnu";
const canEmulate = existsSync(emulator) && existsSync(`${libraries}/lib/libstdc++.so.6`);
const noEmulator = skip || (!canEmulate && "needs the packages qemu-user and libstdc++6-arm64-cross");

const { version } = JSON.parse(readFileSync(`${root}package.json`, "utf8"));
const debOf = (arch) => `argosy_${version.replace("-", "~")}_${arch === "x64" ? "amd64" : arch}.deb`;
const compressedOf = (arch) => `agent-${version}-linux-${arch}.gz`;
const directory = mkdtempSync(join(tmpdir(), "argosy-package-"));
process.once("exit", () => rmSync(directory, { recursive: true, force: true }));

test("npm run package writes both architectures and their checksums", { skip }, async (t) => {
  await must([process.execPath, `${root}build/run.mjs`, "package", "--fast", "--output", directory]);
  const files = [
    `argosy-client-${version}.tgz`,
    ...["x64", "arm64"].flatMap((arch) => [compressedOf(arch), debOf(arch)]),
  ];
  t.strictSame(readdirSync(directory).sort(), ["SHA256SUMS", ...files].sort());
  const checked = await must(["env", `--chdir=${directory}`, "sha256sum", "--check", "SHA256SUMS"]);
  t.equal(checked, files.map((file) => `${file}: OK\n`).join(""));
  t.equal(await must(["dpkg-deb", "--field", join(directory, debOf("arm64")), "Architecture"]), "arm64\n");
});

test("the .deb installs, upgrades with a unit running, and purges", { skip: noLab }, async (t) => {
  const lab = await Lab.up(1);
  t.teardown(() => lab.down());
  const host = lab.host(1);
  const show = async (property, unit) =>
    (await host.must(`systemctl show --value -p ${property} ${unit}`)).trim();
  const dpkg = (words) => host.must(`PATH=/usr/sbin:/usr/bin:/sbin:/bin dpkg --force-unsafe-io ${words}`);
  // Container images forbid packages to start and stop services; an ordinary host does not.
  await host.must("rm -f /usr/sbin/policy-rc.d");

  host.put(join(directory, debOf(process.arch)), "/tmp/old.deb");
  await dpkg("--install /tmp/old.deb");
  const licenses = host.read("/usr/share/doc/argosy/copyright");
  for (const title of ["Argosy", "Node.js", "classic-level .*/leveldb/", "koffi", "preact"])
    t.match(licenses, new RegExp(`^==== ${title}`, "m"));
  t.equal(JSON.parse(await host.must("/usr/bin/agent version --licenses -o json")).licenses, licenses);
  t.equal(await show("LoadState", "argosy"), "not-found", "installing starts nothing");
  await host.must(`/usr/bin/agent init --advertise ${host.ip}`);
  t.match(await show("ExecStart", "argosy"), "path=/usr/bin/agent ");
  host.write("/root/a.service", "[Service]\nExecStart=/bin/sleep 10000\n");
  await host.must("agent unit start /root/a.service && agent put greeting hello");
  const [agentPid, unitPid] = [await show("MainPID", "argosy"), await show("MainPID", "a")];
  t.not(unitPid, "0");

  const next = { executable: builtExecutable, arch: process.arch, version: "999.0.0", directory, fast: true };
  host.put(join(directory, await buildDeb(next)), "/tmp/new.deb");
  await dpkg("--install /tmp/new.deb");
  t.not(await show("MainPID", "argosy"), agentPid, "the upgrade restarts the agent");
  await until("the agent serves", async () => /hello/.test((await host.exec("agent get greeting")).stdout));
  // Once it has started another unit, the new agent has also reconciled the first.
  await host.must("cp /root/a.service /root/b.service && agent unit start /root/b.service");
  t.equal(await show("MainPID", "a"), unitPid, "the unit keeps its process");

  await dpkg("--remove argosy");
  t.equal(await show("ActiveState", "argosy"), "inactive");
  t.equal(await show("UnitFileState", "argosy"), "disabled");
  host.write("/etc/default/argosy", "AGENT_LOG_LEVEL=debug\n");
  t.match(await dpkg("--purge argosy"), "keeping the cluster's data in /var/lib/argosy");
  t.equal(await show("LoadState", "argosy"), "not-found");
  const places = "/etc/systemd /etc/default /usr/bin /usr/share/doc /var/lib/dpkg/info";
  t.equal(await host.must(`find ${places} -maxdepth 3 -name 'argosy*' -o -path /usr/bin/agent`), "");
  t.not(await host.must("ls /var/lib/argosy"), "");

  const other = "# Written by agent init or agent join.\n[Service]\nExecStart=/bin/sleep 10000\n";
  host.write("/etc/systemd/system/argosy.service", other);
  await host.must("systemctl daemon-reload && systemctl start argosy");
  const otherPid = await show("MainPID", "argosy");
  await dpkg("--install /tmp/new.deb");
  await dpkg("--purge argosy");
  t.equal(await show("MainPID", "argosy"), otherPid, "a service with another executable keeps running");
  t.equal(host.read("/etc/systemd/system/argosy.service"), other);
});

test("the arm64 executable keeps a key across a restart", { skip: noEmulator }, async (t) => {
  const executable = join(directory, "agent");
  await must([
    "sh",
    "-c",
    'gunzip <"$0" >"$1" && chmod +x "$1"',
    join(directory, compressedOf("arm64")),
    executable,
  ]);
  const emulated = join(directory, "emulated");
  // The default CPU has pointer authentication and SVE, which are slow to emulate.
  writeFileSync(
    emulated,
    `#!/bin/sh\nexec ${emulator} -cpu neoverse-n1 -L ${libraries} ${executable} "$@"\n`,
    {
      mode: 0o755,
    },
  );
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  const [key, value] = [base64("greeting"), base64("hello")];

  await agent.start({}, emulated);
  await agent.v3("kv/put", { key, value });
  t.match(await agent.v3("kv/range", { key }), { kvs: [{ value }] });
  await agent.stop();
  await agent.start({}, emulated);
  t.match(await agent.v3("kv/range", { key }), { kvs: [{ value }] });
});
