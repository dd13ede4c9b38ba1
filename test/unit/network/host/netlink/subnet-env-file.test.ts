import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import {
  SubnetEnvFile,
  SubnetFileError,
  WriteOnceSubnetFile,
} from "../../../../../src/network/host/subnet-env-file.ts";
import { until } from "../../../../support/until.ts";

test("subnet.env is written whole, and not again for the same content", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "argosy-subnet-env-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  const path = join(root, "flannel", "subnet.env");
  const file = new SubnetEnvFile(path);
  t.equal(file.read(), null);
  file.write("a\n");
  t.equal(readFileSync(path, "utf8"), "a\n");
  t.equal(statSync(path).mode & 0o777, 0o644);
  t.equal(statSync(join(root, "flannel")).mode & 0o777, 0o755);
  const { ino } = statSync(path);
  file.write("a\n");
  t.equal(statSync(path).ino, ino, "the same file");
  file.write("b\n");
  t.equal(file.read(), "b\n");
  t.notOk(existsSync(`${path}.tmp`));
  mkdirSync(join(root, "directory"));
  t.throws(() => new SubnetEnvFile(join(root, "directory")).write("x"), SubnetFileError);
});

test("who removes or changes subnet.env is heard, even if the whole directory goes", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "argosy-subnet-env-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  const directory = join(root, "flannel");
  const path = join(directory, "subnet.env");
  const file = new SubnetEnvFile(path);
  const watching = file.onChange(() => file.write("ours\n"));
  file.write("ours\n");
  const isBack = (): boolean => file.read() === "ours\n";
  for (const damage of [
    () => rmSync(path),
    () => writeFileSync(path, "theirs\n"),
    () => rmSync(directory, { recursive: true }),
    () => rmSync(path),
  ]) {
    damage();
    await until(`${damage}`, isBack);
    t.pass(`${damage}`);
  }
  watching.close();
});

test("flanneld's subnet.env is written once per lease", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "argosy-subnet-env-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  const file = new WriteOnceSubnetFile(join(root, "subnet.env"));
  const content = (subnet: number, mtu: number) => `FLANNEL_SUBNET=10.5.${subnet}.1/24\nFLANNEL_MTU=${mtu}\n`;
  const docker = 'DOCKER_NETWORK_OPTIONS="--bip=10.5.1.1/24"\n';
  writeFileSync(file.path, docker);
  file.write(content(1, 1450));
  t.equal(file.read(), content(1, 1450), "the file of an earlier run is replaced");
  file.write(content(1, 1400));
  t.equal(file.read(), content(1, 1400), "an untouched file follows the MTU");
  writeFileSync(file.path, docker);
  file.write(content(1, 1400));
  file.write(content(1, 1300));
  t.equal(file.read(), docker, "Docker's options stay");
  file.write(content(2, 1300));
  t.equal(file.read(), content(2, 1300), "a new lease is written");
});
