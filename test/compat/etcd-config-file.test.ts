/**
 * `etcd --config-file` with YAML in every form, beside Debian's etcd. Each file sets an election timeout that is too long, so both programs exit at
 * once and name the value that they read.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { etcdMissing } from "./etcd.ts";
import { ourRejection, ourSettings, runEtcd } from "./etcd-settings.ts";

/** `K` stands for the key. The value that counts is 60000. */
const forms = [
  "K: 60000",
  "# comment\n\nK:\t60000 # comment\n",
  "K: 70000\nK: 60000\n",
  "---\nK: 60000\n---\n",
  "K: 60000\n...\n",
  "K: 60000\n---\nK: 70000\n",
  "K: 60000\n---\n[\n",
  "%YAML 1.1\n---\nK: 60000\n",
  "  K: 60000\n  name: a\n",
  "base: &base\n  K: 60000\n<<: *base\n",
  "base: &base {K: 70000}\n<<: *base\nK: 60000\n",
  "base: &base {K: 60000}\nK: 70000\n<<: *base\n",
  "a: &a {K: 60000}\nb: &b {K: 70000}\n<<: [*a, *b]\n",
  "a: &a {K: 60000}\nb: &b {<<: *a}\n<<: *b\n",
  "a: &a 60000\nK: *a\n",
  "Election-Timeout: 60000\n",
  "K: 60000\nELECTION-TIMEOUT: 70000\n",
  '"K": 60000\n',
  "? K\n: 60000\n",
  '{"K":60000,"name":"a\\u00e9"}',
  '{\n\t"name": "a",\n\t"K": 60000,\n}\n',
  '{\n"log-outputs": [\n"stderr"\n],\n"K": 60000\n}\n',
  "log-outputs: [\n\nstderr,\n]\nK: 60000\n",
  "log-outputs:\n- stderr\nK: 60000\n",
  "initial-cluster: 'default=http://localhost:2380,\nb=http://b:2380,\n\nc=http://c:2380'\nK: 60000\n",
  'initial-cluster: "default=http://localhost:2380,\\\nb=http://b:2380"\nK: 60000\n',
  "initial-cluster: >-\n  default=http://localhost:2380,\n  b=http://b:2380\nK: 60000\n",
  'name: "a"# comment\nK: 60000\n',
  "name: a\t\n \nK: 60000\n",
  "name: ~\ncors:\nproxy: ''\ninitial-cluster-state: ''\nclient-transport-security:\nK: 60000\n",
  "version: 3.5\n1: x\nconfig: {a: b}\nconstructor: x\nK: 60000\n",
  "enable-v2: N\npre-vote: y\ndebug: OFF\nK: 60000\n",
  "grpc-keepalive-interval: 7_200_000_000_000\ngrpc-keepalive-timeout: 2e10\ngrpc-keepalive-min-time: -1\nK: 60000\n",
  "quota-backend-bytes: 9223372036854775807\nK: 60000\n",
  ...[
    "60_000",
    "6_0000_",
    "+60000",
    "0xEA60",
    "0165140",
    "0o165140",
    "0b1110101001100000",
    "6e4",
    "6.0e+4",
    "60000.0",
    "!!int 60000",
    '!!int "60000"',
  ].map((number) => `K: ${number}\n`),
].map((form) => form.replaceAll("K", "election-timeout"));

const savings: Record<string, (text: string) => string | Buffer> = {
  LF: (text) => text,
  CRLF: (text) => text.replaceAll("\n", "\r\n"),
  CR: (text) => text.replaceAll("\n", "\r"),
  NEL: (text) => text.replaceAll("\n", "\u0085"),
  BOM: (text) => `\ufeff${text}`,
  "UTF-16LE": (text) => Buffer.from(`\ufeff${text}`, "utf16le"),
  "UTF-16BE": (text) => Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
};

test("every form is read as etcd reads it", async (t) => {
  const path = join(t.testdir(), "etcd.yml");
  if (etcdMissing) t.comment(`etcd itself is not asked: ${etcdMissing}`);
  for (const [at, form] of forms.entries())
    for (const [saving, save] of Object.entries(savings)) {
      writeFileSync(path, save(form));
      const title = `${saving} ${JSON.stringify(form)}`;
      t.match((await ourRejection(["--config-file", path]))?.message, "60000 ms is too long", title);
      if (!etcdMissing && (saving === "LF" || at === 1))
        t.match((await runEtcd(["--config-file", path])).log, "[60000ms] is too long", `etcd: ${title}`);
    }
});

test("nothing in a file is dropped silently", async (t) => {
  const path = join(t.testdir(), "etcd.yml");
  const read = (text: string | Buffer) => {
    writeFileSync(path, text);
    return ourSettings(["--config-file", path]);
  };
  const warnings: [text: string, fields: object][] = [
    ["data-dir: a\ndata-dir:\n", { keys: ["data-dir"] }],
    ["data-dir: a\nData-Dir: b\n", { keys: ["data-dir"] }],
    ["data_dir: a\n", { keys: ["data_dir"] }],
    ["etcd:\n  data-dir: a\n", { keys: ["etcd"] }],
    ["name: a\n---\ndata-dir: a\n", { ignoredFromLine: 3 }],
  ];
  for (const [text, fields] of warnings) t.match((await read(text)).remarks[1], { fields }, text);
  const errors: [text: string | Buffer, message: RegExp][] = [
    ["---\n---\ndata-dir: a\n", /line 3: the first YAML document is empty/],
    ["name: a\ndata-dir: 'a\ncors: b\n", /line 2: Missing closing/],
    ["data-dir:a\n", /line 1: expected a mapping/],
    ["name: a\ndata-dir\u200b: a\n", /line 2: the key contains the invisible character U\+200B/],
    [Buffer.from("data-dir: caf\u00e9\n", "latin1"), /line 1: data-dir is not valid UTF-8/],
    ["client-transport-security: [a]\n", /line 1: client-transport-security must hold/],
    ["a: &a [*a]\n", /line 1: too many alias expansions/],
    ["cors: *any\n", /line 1: the alias/],
    ["\nsnapshot-count: 1.5\n", /snapshot-count in line 2/],
  ];
  for (const [text, message] of errors) await t.rejects(read(text), { code: "cli.failed", message });
  const { flags } = await read(
    "Name: no\nproxy: off\nPeer-Transport-Security: { Auto-TLS: Yes }\npre-vote: n\n",
  );
  t.match(flags, { name: "no", "peer-auto-tls": "true" }, "text stays text, and groups match in any case");
});
