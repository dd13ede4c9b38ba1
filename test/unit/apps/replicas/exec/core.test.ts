import { test } from "tap";
import {
  accountOf,
  execProcess,
  runtimeOf,
} from "../../../../../src/apps/replicas/exec/core/container-process.ts";
import {
  decode,
  encode,
  ReceiveWindow,
  sessionLimits,
} from "../../../../../src/apps/replicas/exec/core/protocol.ts";

test("malformed messages are rejected", async (t) => {
  const start = { type: "exec", command: ["a b", ""], terminal: { rows: 1, columns: 2 }, user: "1:a" };
  t.same(decode(encode(start)), start);
  for (const message of [
    null,
    { type: "constructor" },
    { type: "exec" },
    { ...start, command: ["a\0"] },
    { ...start, environment: ["=1"] },
    { ...start, directory: "-x" },
    { ...start, terminal: { rows: -1, columns: 1 } },
    { type: "signal", name: "SIGSTOP" },
    { type: "connect", port: 65_536 },
    { type: "ack", bytes: 2 ** 40 },
    { type: "exit", status: 256 },
  ])
    t.equal(decode(JSON.stringify(message)), null, JSON.stringify(message));
  for (const frame of [
    "{",
    Uint8Array.of(0),
    Uint8Array.of(3, 1),
    new Uint8Array(sessionLimits.dataBytes + 2),
  ])
    t.equal(decode(frame), null);
});

test("the window bounds the number of small messages too", async (t) => {
  const [window, byte] = [new ReceiveWindow(), Uint8Array.of(1)];
  let count = 0;
  while (window.received(byte)) count++;
  t.ok(count < 10_000, `${count} messages`);
  while (window.consumed(byte) === null);
  t.ok(window.received(byte));
});

test("the runtime is that of the named container's conmon", async (t) => {
  const conmon =
    "conmon -c 1f -r /bin/crun -b /b -n argosy-a --runtime-arg --log --runtime-arg --root=/r".split(" ");
  t.same(runtimeOf(conmon, "argosy-a"), {
    path: "/bin/crun",
    containerId: "1f",
    bundle: "/b",
    flags: ["--root=/r"],
  });
  t.equal(runtimeOf(conmon, "argosy-b"), null);
});

test("a command has the container's settings, and only root has its capabilities", async (t) => {
  const files = { passwd: "root:x:0:0::/root:\npg:x:70:71::/pg:\nbad:x:-1:0\n", group: "ssl:x:9:a,pg\n" };
  const all = ["CAP_KILL"];
  const main = {
    user: { uid: 0, gid: 0 },
    env: ["A=1", "B=2"],
    cwd: "/w",
    apparmorProfile: "p",
    capabilities: { bounding: all, effective: all, ambient: all },
  };
  const start = { type: "exec", command: ["id"], environment: ["A=x=y"] };
  t.match(execProcess(main, start, null), { ...main, args: ["id"], env: ["A=x=y", "B=2"], terminal: false });
  const asUser = execProcess(main, { ...start, user: "pg" }, files);
  t.same(asUser.user, { uid: 70, gid: 71, additionalGids: [71, 9] });
  t.same(asUser.capabilities, { bounding: all, effective: [], permitted: [] });
  t.same(accountOf("123:ssl", files), { user: { uid: 123, gid: 9, additionalGids: [9] }, home: "/" });
  for (const name of ["nobody", "bad", "pg:none", "4294967295"])
    t.throws(() => accountOf(name, files), /has no/);
});
