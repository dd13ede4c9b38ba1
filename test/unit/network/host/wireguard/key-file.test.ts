import { chmodSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { rotatedKey, wireguardKey } from "../../../../../src/network/host/wireguard/key-file.ts";

test("the public key of a private one, as RFC 7748 6.1 has them", async (t) => {
  const path = join(t.testdir(), "wgkey");
  const ofHex = (text: string): string => Buffer.from(text, "hex").toString("base64");
  const privateKey = ofHex("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a");
  writeFileSync(path, `${privateKey}\n`);
  t.same(wireguardKey(path), {
    privateKey,
    publicKey: ofHex("8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a"),
  });
});

test("a key is made once, for its owner's eyes", async (t) => {
  const path = join(t.testdir(), "run", "flannel", "wgkey");
  const made = wireguardKey(path);
  t.equal(statSync(path).mode & 0o777, 0o400);
  t.equal(readFileSync(path, "utf8"), made.privateKey, "and nothing else is in the file");
  t.same(wireguardKey(path), made);
  t.not(wireguardKey(join(t.testdir({}), "other")).privateKey, made.privateKey);
});

test("what is no key is refused, and stays", async (t) => {
  const path = join(t.testdir(), "wgkey");
  for (const text of ["", "secret", "c2hvcnQ="]) {
    writeFileSync(path, text);
    t.throws(() => wireguardKey(path), { message: /does not contain a valid WireGuard key/ });
    t.equal(readFileSync(path, "utf8"), text);
  }
  chmodSync(path, 0o600);
  t.throws(() => wireguardKey(join(path, "below")), { message: /cannot use WireGuard key file/ });
});

test("a key is replaced once for each request", async (t) => {
  const path = join(t.testdir(), "wgkey");
  const first = wireguardKey(path);
  writeFileSync(`${path}.new`, "left by a crash", { mode: 0o400 });
  const second = rotatedKey(path, { network: "default", id: "7" });
  t.not(second.publicKey, first.publicKey);
  t.equal(readFileSync(path, "utf8"), second.privateKey, "the file keeps flannel's format");
  t.equal(statSync(path).mode & 0o777, 0o400);
  t.same(rotatedKey(path, { network: "default", id: "7" }), second, "a restart keeps the key");
  const third = rotatedKey(path, { network: "default", id: "9" });
  t.not(third.publicKey, second.publicKey);
  rmSync(`${path}.rotation-default`);
  t.not(
    rotatedKey(path, { network: "default", id: "9" }).publicKey,
    third.publicKey,
    "an unrecorded rotation is repeated",
  );
});
