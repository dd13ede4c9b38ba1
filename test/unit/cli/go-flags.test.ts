/** A command line means what Go's flag package makes of it. Debian's etcd is asked the same in test/compat/etcd-program.test.ts. */
import { test } from "tap";
import { etcdGoFlags } from "../../../src/cli/compat/etcd/flag-table.ts";
import { readGoFlags } from "../../../src/cli/go-flags.ts";

test("values and switches", async (t) => {
  const table: ReadonlyArray<readonly [words: string[], values: Record<string, string>, rest?: string[]]> = [
    [["--name", "x"], { name: "x" }],
    [["-name=x"], { name: "x" }],
    [["--name=a=b"], { name: "a=b" }],
    [["--name="], { name: "" }],
    [["--name", "--pre-vote"], { name: "--pre-vote" }],
    [["--name=a", "--name=b"], { name: "b" }],
    [["--pre-vote"], { "pre-vote": "true" }],
    [["--pre-vote=0", "-name", "x"], { "pre-vote": "false", name: "x" }],
    [["--pre-vote", "false", "--name=x"], { "pre-vote": "true" }, ["false", "--name=x"]],
    [["--", "--name=x"], {}, ["--name=x"]],
    [["-h"], { help: "true" }],
    [["--experimental-initial-corrupt-check=true"], { "initial-corrupt-check": "true" }],
    [["--grpc-keepalive-timeout", "1m30s"], { "grpc-keepalive-timeout": "1m30s" }],
    [["--listen-metrics-urls="], { "listen-metrics-urls": "" }],
    [["--listen-client-urls=http://a:1,unix:///b"], { "listen-client-urls": "http://a:1,unix:///b" }],
  ];
  for (const [words, values, rest = []] of table) {
    const read = readGoFlags(words, etcdGoFlags);
    t.same([Object.fromEntries(read.values), read.rest], [values, rest], words.join(" "));
  }
});

test("what Go refuses", async (t) => {
  const table: ReadonlyArray<readonly [words: string[], message: RegExp]> = [
    [["--nmae=x"], /flag provided but not defined: -nmae; did you mean --name\?/],
    [["--=x"], /bad flag syntax: --=x/],
    [["--name"], /flag needs an argument: -name/],
    [["--pre-vote=maybe"], /"maybe" for flag -pre-vote: expected true or false/],
    [["--snapshot-count=x"], /expected an unsigned 64-bit integer/],
    [["--corrupt-check-time", "soon"], /expected a duration such as/],
    [["--initial-cluster-state=old"], /expected new or existing/],
    [["--listen-peer-urls=localhost:1"], /expected URLs with http/],
  ];
  for (const [words, message] of table)
    t.throws(() => readGoFlags(words, etcdGoFlags), { code: "cli.usage", message }, words.join(" "));
});
