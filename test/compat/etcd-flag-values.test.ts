/** Every flag of `etcd` with every kind of value: whatever we reject, Debian's etcd rejects too. */
import { spawnSync } from "node:child_process";
import { test } from "tap";
import { etcdFlags } from "../../src/cli/compat/etcd/flag-table.ts";
import type { DocumentedFlag } from "../../src/cli/compat/flag-help.ts";
import { freePorts } from "../support/ports.ts";
import { etcdMissing } from "./etcd.ts";
import { ourRejection, ourSettings, runEtcd } from "./etcd-settings.ts";

const integers =
  "0 1 7 -1 +7 010 08 0x10 0b11 0o17 1_000 _1 1.0 1e3 50001 104857600 4294967296 9223372036854775807 18446744073709551615 18446744073709551616";
const durations = "0 0s -0 -5s +5s .5s 5.s 1ns 1us 1\u00b5s 1\u03bcs 1h2m3.5s 48h 2562047h 2562048h 5 5S 1d";
const valuesOfKind: Record<string, string[]> = {
  switch: ["", ..."1 t T TRUE True 0 f F FALSE tRUE yes".split(" ")],
  ignored: ["", "5s"],
  number: ["", ...integers.split(" ")],
  count: ["", ...integers.split(" ")],
  duration: ["", ...durations.split(" ")],
};
const valuesOfFlag: Record<string, string[]> = {
  name: ["", "a b", "etcd:1", "n\u00f6de@1"],
  "auto-compaction-mode": ["", "revision", "Periodic"],
  "auto-compaction-retention": ["", ..."1 -1 +1 010 1.5 100000 0x10".split(" "), ...durations.split(" ")],
  "auth-token": ["", "simple,ttl=1m", "simple,x", "Simple", "jwt"],
  metrics: ["", "Extensive", "none"],
  "log-level": ["", "warn", "fatal", "loud"],
  "log-outputs": ["", "stderr,stderr", "stderr,"],
  logger: ["zap", "other"],
  cors: ["", "*", "http://a:1, http://b:2", "a"],
  "host-whitelist": ["", "*", "a,,b,"],
  "initial-cluster-state": ["", "New"],
  "initial-cluster": ["default=PEER,default=PEER", " default=PEER", "default=PEER/"],
  "advertise-client-urls": [
    "CLIENT,CLIENT",
    " CLIENT ",
    "HTTP://h:1",
    "http://0.0.0.0:1",
    "http://:1",
    "http://h",
    "h:1",
    "unix://s:1",
  ],
  "listen-metrics-urls": ["", "http://0.0.0.0:0", "http://[::]:0", "127.0.0.1:0"],
};

/** We reject these settings on purpose: they ask for certificate checks, and a member without certificates would be open to all. */
const needsCertificates = /cert-auth$/;

function valuesOf({ name, kind }: DocumentedFlag): string[] {
  if (["help", "version"].includes(name) || needsCertificates.test(name)) return [];
  return valuesOfFlag[name] ?? valuesOfKind[String(kind)] ?? [];
}

/** The flag's name in Debian's release, if that has it. */
function theirName({ name }: DocumentedFlag, usage: string): string | undefined {
  return [name, `experimental-${name}`].find((each) => new RegExp(`--${each}[ \n]`).test(usage));
}

test("no value that etcd starts with is rejected", { skip: etcdMissing }, async (t) => {
  const usage = spawnSync("/usr/bin/etcd", ["--help"], { encoding: "utf8" }).stdout;
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const base = [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
  const syntaxChecked = new Set<string>();
  for (const flag of etcdFlags.values()) {
    const name = theirName(flag, usage);
    const wrong: string[] = [];
    for (const value of name ? valuesOf(flag) : []) {
      const word = `--${name}=${value.replaceAll("PEER", peer).replaceAll("CLIENT", client)}`;
      const words = [...base, `--initial-cluster=${(name === "name" && value) || "default"}=${peer}`, word];
      const rejection = await ourRejection(words);
      // Go parses all flags of a type alike, so each value is tried once per type. The sign shows the type of each flag.
      const syntax = value === "-1" || valuesOfFlag[flag.name] ? word : `${flag.kind} ${value}`;
      if (valuesOfFlag[flag.name] === undefined && !syntaxChecked.has(syntax)) {
        syntaxChecked.add(syntax);
        const isMalformed = (await runEtcd([word, "--version"])).ending === 2;
        if (isMalformed !== (rejection?.code === "cli.usage")) wrong.push(`${word}: syntax`);
      }
      if (rejection === null || (rejection.code === "cli.usage" && !valuesOfFlag[flag.name])) continue;
      if ((await runEtcd(words)).ending === "serves") wrong.push(`${word}: ${rejection.message}`);
    }
    if (name && valuesOf(flag).length > 0) t.same(wrong, [], `--${name}`);
  }
});

test("a variable takes the same values as its flag", async (t) => {
  for (const flag of etcdFlags.values()) {
    const variable = `ETCD_${flag.name.toUpperCase().replaceAll("-", "_")}`;
    const outcome = (settings: ReturnType<typeof ourSettings>) =>
      settings.then(
        ({ flags }) => flags,
        () => null,
      );
    const values = valuesOf(flag).filter(Boolean);
    if (values.length === 0) continue;
    t.same(
      await Promise.all(values.map((value) => outcome(ourSettings([], { [variable]: value })))),
      await Promise.all(values.map((value) => outcome(ourSettings([`--${flag.name}=${value}`])))),
      variable,
    );
  }
});

test("what the values mean", async (t) => {
  const server = (fields: object) => ({ store: { server: fields } });
  const compaction = (autoCompaction: object | null) => server({ maintenance: { autoCompaction } });
  const table: [line: string, expected: object, isReplaced?: true][] = [
    ["--snapshot-count=010", server({ snapshotCount: 8 })],
    ["--quota-backend-bytes=0x1_0000_0000", server({ limits: { quotaBytes: 2 ** 32 } })],
    ["--max-request-bytes=104857600", server({ limits: { requestBytesMax: 104857600 } })],
    ["--max-request-bytes=2147483647", server({ limits: { requestBytesMax: 128 << 20 } }), true],
    ["--heartbeat-interval=1 --election-timeout=5", server({ heartbeatMs: 10, electionMs: 50 }), true],
    [
      "--bcrypt-cost=99 --auth-token-ttl=0",
      server({ auth: { bcryptCost: 10, token: { ttlMs: 300_000 } } }),
      true,
    ],
    ["--watch-progress-notify-interval=0s", server({ watchProgressMs: 600_000 }), true],
    ["--watch-progress-notify-interval=1ms", server({ watchProgressMs: 100 }), true],
    ["--watch-progress-notify-interval=.5s", server({ watchProgressMs: 500 })],
    ["--grpc-keepalive-interval=-1s", { grpc: { keepaliveIntervalMs: 7_200_000 } }, true],
    ["--auto-compaction-retention=010", compaction({ periodMs: 36_000_000 }), true],
    ["--auto-compaction-retention=1us --auto-compaction-mode=revision", compaction({ keep: 1000 }), true],
    ["--name=n --initial-cluster=default=http://localhost:2380", server({ initialCluster: [{ name: "n" }] })],
    ["--log-level=WARN --log-output=file:///tmp/log", { log: { level: "warn", outputs: [/^\/tmp\/log/] } }],
    ["--listen-metrics-urls=http://:2381", { metrics: { listen: [{ host: "0.0.0.0", port: 2381 }] } }],
    [
      "--discovery-token=t --discovery-endpoints=:2379,h:1",
      server({ bootstrap: { endpoints: ["http://127.0.0.1:2379", "http://h:1"] } }),
    ],
  ];
  for (const [line, expected, isReplaced = false] of table) {
    const { config, remarks } = await ourSettings(line.split(" "));
    t.match(config, expected, line);
    t.equal(
      remarks.some(({ message }) => message.includes("replaced")),
      isReplaced,
      "a replaced value is logged",
    );
  }
});
