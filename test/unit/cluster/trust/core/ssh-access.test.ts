import { test } from "tap";
import { authorizedKeys, checkedSshKey } from "../../../../../src/cluster/trust/core/ssh-access.ts";

const field = (bytes: Buffer) => Buffer.concat([Buffer.of(0, 0, 0, bytes.length), bytes]);
const keyOf = (type: string, label = type) =>
  `${label} ${Buffer.concat([field(Buffer.from(type)), field(Buffer.alloc(32, 7))]).toString("base64")}`;
const key = keyOf("ssh-ed25519");

test("a public key loses its comment and white space", async (t) => {
  for (const text of [key, `${key} bob@laptop\r\n`, `\n  ${key.replace(" ", "\t")} Bob's "key"\n\n`])
    t.equal(checkedSshKey(text), key);
  t.equal(checkedSshKey(`# from a chat\n${key.replace(" ", "\u00a0")}`), key);
});

test("anything else is rejected, so that it cannot add options or lines", async (t) => {
  const others = [
    `${key}\ncommand="sh"`,
    keyOf("ssh-dss"),
    `command="sh" ${key}`,
    key.slice(0, -4),
    keyOf("ssh-ed25519", "ssh-rsa"),
    keyOf("ssh-ed25519-cert-v01@openssh.com"),
    "---- BEGIN SSH2 PUBLIC KEY ----",
  ];
  for (const text of others)
    t.throws(() => checkedSshKey(text), /not one complete line/, JSON.stringify(text));
  for (const between of ["\n", " comment\r", " bob@laptop"])
    t.throws(() => checkedSshKey(key + between + key), /has several/);
  t.throws(() => checkedSshKey("\n"), /has none/);
  t.throws(() => checkedSshKey("-----BEGIN OPENSSH PRIVATE KEY-----\n"), /is a private key/);
});

test("a key may connect only to the servers' API", async (t) => {
  const credentials = [{ name: "bob", sshKey: key }, { name: "alice" }];
  const hosts = ["server", "worker"].map((role, at) => ({ role, address: `10.0.0.${at + 1}` }));
  const [line, ...more] = authorizedKeys({ credentials, hosts });
  t.same([line.match(/permitopen="[^"]*"/g), more], [['permitopen="10.0.0.1:2379"'], []]);
  t.same(authorizedKeys({ credentials, hosts: [] }), [], "without a list, sshd would allow every address");
});
