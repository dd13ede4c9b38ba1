/**
 * Clients in other languages: built in a cache directory with what their registries have, run against a whole agent and, to
 * know that they are right, against Debian's etcd. Where a tool or a registry is missing the test skips and says so.
 */
import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { type Test, test } from "tap";
import { etcdMissing, startEtcd } from "../compat/etcd.ts";
import { startCluster } from "../support/agents.ts";
import { buildGo, clientsDirectory, run } from "./build.ts";

export const protoDirectory = join(clientsDirectory, "proto");

/** What every client checks, by the names that they print. */
const checks = [
  "put and get",
  "txn",
  "history",
  "watch",
  "lease",
  "errors",
  "lock",
  "deadline",
  "large messages",
  "gzip",
  "snapshot",
  "auth",
];
/**
 * etcd 3.4 takes no compressed requests; etcd.md section 1 asks for it. And its Lock service may tell of a deadline before the
 * client sees it pass, as an unknown error.
 */
const beyondOracle = ["gzip", "deadline"];

export interface ForeignClient {
  readonly language: string;
  /** What it checks, if that is not what every client does. */
  readonly checks?: readonly string[];
  /** Programs that building and running take. */
  readonly tools: readonly string[];
  /** Makes the client in `cache`, a directory of its own that outlives the test; tells how to run it, without the endpoint. */
  build(cache: string): Promise<{ command: string; args: (endpoint: string) => readonly string[] }>;
}

interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly detail?: string;
}

export function foreignClientTest(client: ForeignClient): void {
  test(`a client in ${client.language}`, async (t) => {
    const { language: name, tools } = client;
    const built = await buildForeign(t, { name: name.toLowerCase(), tools }, client.build);
    if (built === undefined) return;
    const cluster = await startCluster(1);
    t.teardown(() => cluster.close());
    const ours = await run(built.command, built.args(cluster.agents[0]!.endpoint));
    const wanted = client.checks ?? checks;
    judge(t, "argosy", ours, wanted);
    if (etcdMissing) return;
    const oracle = await startEtcd({ more: ["--enable-v2=true"] });
    t.teardown(() => oracle.stop());
    const theirs = await run(built.command, built.args(oracle.endpoint));
    judge(
      t,
      "etcd",
      theirs,
      wanted.filter((name) => !beyondOracle.includes(name)),
    );
  });
}

/**
 * What `build` makes in a directory that outlives the test; undefined, and the test is skipped with the reason, where a tool is missing or the
 * registry does not answer.
 */
export async function buildForeign<Built>(
  t: Test,
  { name, tools }: { readonly name: string; readonly tools: readonly string[] },
  build: (cache: string) => Promise<Built>,
): Promise<Built | undefined> {
  const missing = tools.find((tool) => !onPath(tool));
  if (missing) {
    t.plan(0, `${missing} is not installed`);
    return undefined;
  }
  const cache = join(homedir(), ".cache", "argosy-test", name);
  await mkdir(cache, { recursive: true });
  try {
    return await build(cache);
  } catch (error) {
    if (!isOffline(String(error))) throw error;
    t.plan(0, `the registry of ${name} does not answer: ${String(error).slice(-200)}`);
    return undefined;
  }
}

function judge(t: Test, target: string, output: string, wanted: readonly string[]): void {
  const lines = output.split("\n").filter((line) => line.startsWith("{"));
  const results = new Map(lines.map((line) => JSON.parse(line) as Check).map((check) => [check.name, check]));
  for (const name of wanted) {
    const { ok = false, detail = "was not run" } = results.get(name) ?? {};
    t.ok(ok, `${target}: ${name}${ok ? "" : `: ${detail}`}`);
  }
}

function onPath(tool: string): boolean {
  return (process.env.PATH ?? "").split(delimiter).some((directory) => existsSync(join(directory, tool)));
}

function isOffline(message: string): boolean {
  return /no such host|dial tcp|Temporary failure in name|Network is unreachable|Unknown host|Could not transfer artifact|Max retries exceeded|No matching distribution|i\/o timeout|connection refused|This module version is not available/i.test(
    message,
  );
}

/** The path of the original fleetctl 1.0; skips the test as `buildForeign` does. */
export function buildFleetctl(t: Test): Promise<string | undefined> {
  const source = "github.com/coreos/fleet";
  return buildForeign(t, { name: "fleetctl", tools: ["go"] }, async (cache) => {
    const file = join(cache, "fleetctl");
    const flags = `-ldflags=-s -w -X ${source}/version.Version=1.0.0`;
    await buildGo("fleet", [flags, "-o", file, `${source}/fleetctl`]);
    return file;
  });
}
