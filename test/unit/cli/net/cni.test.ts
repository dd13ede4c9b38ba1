/** `agent net cni`: what an operator types once on every host. */
import { existsSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { frontFor } from "../../../../src/cli/fronts.ts";
import { call } from "../fake-terminal.ts";

test("the configuration that is printed", async (t) => {
  const { code, out } = await call("net cni config --name pods --subnet-file /run/flannel/networks/pods.env");
  t.equal(code, 0);
  t.match(JSON.parse(out), {
    cniVersion: "1.0.0",
    name: "pods",
    plugins: [
      { type: "argosy", subnetFile: "/run/flannel/networks/pods.env", capabilities: { portMappings: true } },
    ],
  });
  t.match(await call("net cni config --name a/b"), { code: 2, err: /letters, digits/ });
});

test("the plugin is installed under each of its names", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "argosy-install-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  for (const name of ["argosy", "flannel", "loopback"]) {
    const path = join(directory, "bin", name);
    t.match(await call(`net cni install ${directory}/bin --name ${name}`), { code: 0, out: `${path}\n` });
    t.equal(statSync(path).mode & 0o777, 0o755);
    t.notOk(existsSync(`${path}.new`));
  }
  t.match(await call(`net cni install ${directory} --name bridge`), {
    code: 2,
    err: /argosy, flannel, loopback/,
  });
  writeFileSync(join(directory, "file"), "");
  t.match(await call(`net cni install ${directory}/file`), { code: 1, err: /failed to install the plugin/ });
});

test("called by hand the plugin says who calls it", async (t) => {
  const front = await frontFor("flannel")();
  t.match(await call("", {}, { front }), { code: 1, err: /CNI_COMMAND/ });
  const version = await call("", { CNI_COMMAND: "VERSION" }, { front });
  t.equal(JSON.parse(version.out).supportedVersions.at(-1), "1.1.0");
});
