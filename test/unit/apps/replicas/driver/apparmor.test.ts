import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { test } from "tap";
import { crunProfile, installCrunWrapper } from "../../../../../src/apps/replicas/driver/host/apparmor.ts";
import { renderUnit } from "../../../../../src/apps/traffic/ingress/core/unit.ts";

function directoryWith(t, files = {}) {
  const root = mkdtempSync(`${tmpdir()}/apparmor-`);
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, text);
  }
  return root;
}

test("crun leaves its profile only if that restricts nothing", async (t) => {
  const [loaded, installed] = ["/sys/kernel/security/apparmor/profiles", "/etc/apparmor.d/crun"];
  for (const [files, profile] of [
    [{}, "none"],
    [{ [installed]: "", "/sys/module/apparmor/parameters/enabled": "N\n" }, "none"],
    [{ [installed]: "", [loaded]: "runc (unconfined)\n" }, "none"],
    [{ [loaded]: "runc (unconfined)\ncrun (unconfined)\n" }, "name-only"],
    [{ [loaded]: "crun (enforce)\n" }, "other"],
    [{ [installed]: "" }, "other"],
  ])
    t.equal(await crunProfile(directoryWith(t, files)), profile, JSON.stringify(files));
});

test("the wrapper is for crun alone", async (t) => {
  const install = (output: string, status = 0) =>
    installCrunWrapper(directoryWith(t), {
      find: () => "echo",
      run: async () => ({ status, output, errors: "" }),
    });
  t.equal(
    execFileSync("sh", [await install("/usr/bin/crun\n"), "kill", "a  b"], { encoding: "utf8" }),
    "--profile=unconfined -- /usr/bin/crun kill a  b\n",
  );
  t.equal(await install("/usr/sbin/runc\n"), null);
  await t.rejects(install("", 125), /podman info failed/);
});

test("crun has no reason to stack profiles for the proxy", async (t) => {
  const program = { type: "image", image: "haproxy", podman: "podman", cgroups: "split" };
  t.notMatch(renderUnit(program, { directory: "/run/proxy", openFiles: 1024 }), "no-new-privileges");
});
