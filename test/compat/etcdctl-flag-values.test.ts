/** Our etcdctl beside Debian's, with numbers, durations and endpoints in every form. Both talk to Debian's etcd. */
import { execFile } from "node:child_process";
import { test } from "tap";
import { etcdctlFront } from "../../src/cli/compat/etcdctl/front.ts";
import { call } from "../unit/cli/fake-terminal.ts";
import { etcdctlMissing, etcdMissing } from "./etcd.ts";
import { startOracle } from "./suite/target.ts";

const largest = "9223372036854775807";
const integers = ["0", "-1", "+1", "01", "0x1", "0b1", "1_0", "1.0", "", largest, `${largest}0`];
const durations = ["1h", "+.5m", "1000h", "2562048h", "5", ""];

/** `HOST` and `PORT` stand for the server's address. */
const lines = [
  ...integers.flatMap((value) => [
    `get a --limit=${value}`,
    `get a --rev=${value}`,
    `put b 1 --lease=${value}`,
  ]),
  ...["-1", "+1", "0x1"].map((id) => `lease timetolive -- ${id}`),
  `lease grant ${largest}`,
  `compaction ${largest}`,
  ...["dial-timeout", "command-timeout", "keepalive-time", "keepalive-timeout"].flatMap((flag) =>
    [...durations, ...(flag === "command-timeout" ? [] : ["0", "-1s"])].map(
      (value) => `get a --${flag}=${value}`,
    ),
  ),
  ...["1", "T", "False", "tRUE", "yes", ""].map((value) => `get a --keys-only=${value}`),
  ...[
    ":PORT",
    "http://:PORT",
    "HTTP://HOST:PORT/",
    "http://HOST:PORT/v3",
    '"HOST:PORT"',
    "HOST:PORT,",
    "HOST:PORT,HOST",
  ].map((endpoints) => `get a --endpoints=${endpoints}`),
  ...["HEX=yes", "HEX=T", "DIAL_TIMEOUT=3", "WRITE_OUT="].map((variable) => `ETCDCTL_${variable} get a`),
  "ETCDCTL_API=2 --endpoints=HTTP://HOST:PORT --no-sync=T ls",
];

test("flag values of etcdctl", { skip: etcdMissing || etcdctlMissing }, async (t) => {
  const target = await startOracle({ members: 1, flags: { "enable-v2": "true" } });
  t.teardown(() => target.stop());
  const { hostname, port } = new URL(`http://${target.endpoints[0]!.replace("http://", "")}`);
  const parts = (line: string) => {
    const words = line.replaceAll("HOST", hostname).replaceAll("PORT", port).split(" ");
    const variables = words[0].startsWith("ETCDCTL_") ? [words.shift()!.split("=")] : [];
    if (!line.includes("--endpoints")) variables.push(["ETCDCTL_ENDPOINTS", `${hostname}:${port}`]);
    return { words, env: Object.fromEntries(variables) };
  };
  const ours = (line: string) => call(parts(line).words, parts(line).env, { front: etcdctlFront });
  await ours("put a 1");
  for (const line of lines) {
    const { words, env } = parts(line);
    const expected = await new Promise<{ code: unknown; out: string }>((resolve) =>
      execFile("/usr/bin/etcdctl", words, { env }, (error, out) => resolve({ code: error?.code ?? 0, out })),
    );
    const { code, out } = await ours(line);
    t.same([code, code === 0 && out], [expected.code, expected.code === 0 && expected.out], line);
  }

  await t.test("flags of etcdctl 3.5 and 3.6", async (t) => {
    for (const key of ["r1", "r2", "r1"]) await ours(`put ${key} v`);
    const { kvs } = JSON.parse((await ours("get r2 -w json")).out);
    const keys = async (flag: string) =>
      (await ours(`get r --prefix --keys-only --max-recv-bytes=0 --${flag}=${kvs[0].mod_revision}`)).out
        .split(/\n+/)
        .join("");
    t.same(await Promise.all(["min-create-rev", "max-create-rev", "min-mod-rev", "max-mod-rev"].map(keys)), [
      "r2",
      "r1r2",
      "r1r2",
      "r2",
    ]);
    t.equal((await ours("del --range r1 r3")).out, "2\n");
  });
});
