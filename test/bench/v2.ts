/**
 * The v2 API over HTTP/1.1 with keep-alive, driven by wrk (Debian: apt-get install wrk). The servers are loaded by turns, a second each: on
 * a shared host the speed of the machine changes from one minute to the next by more than they differ.
 */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Figure } from "./measures.ts";
import { BenchServer, root, runScript, type Subject } from "./server.ts";

const rounds = 10;
const warmUpSeconds = 2;
const pollSeconds = 5;
const script = join(root, "test/bench/v2.lua");
const wrk = "/usr/bin/wrk";

/** In this order: gets read what the sets before them have left. */
const loads = [
  { what: "v2 set", words: ["PUT"] },
  { what: "v2 get", words: ["GET"] },
  { what: "v2 get, quorum", words: ["GET", "?quorum=true"] },
  { what: "v2 set of JSON", words: ["PUT", "", "json"] },
  { what: "v2 get of JSON", words: ["GET"] },
];

const stub: Subject = {
  name: "stub",
  command: process.execPath,
  words: [join(root, "test/bench/v2-stub.ts")],
};

export async function v2(subjects: readonly Subject[]): Promise<Figure[][]> {
  if (!existsSync(wrk)) throw new Error("no /usr/bin/wrk (Debian: apt-get install wrk)");
  await using scope = new AsyncDisposableStack();
  const servers: BenchServer[] = [];
  for (const subject of [...subjects, stub]) {
    const server = scope.use(
      await BenchServer.start({ ...subject, words: [...subject.words, "--enable-v2=true"] }),
    );
    await server.turn(() => run(server, ["PUT"], 100, warmUpSeconds));
    servers.push(server);
  }
  const figures = subjects.map((): Figure[] => []);
  for (const { what, words } of loads) {
    for (const connections of [10, 100]) {
      console.error(`measuring ${what}, ${connections} connections ...`);
      const sums = await byTurns(servers, words, connections);
      for (const [i, own] of figures.entries()) {
        const { perSecond, requests, cpuSeconds } = sums[i]!;
        own.push(
          { what: `${what}, ${connections} connections`, value: perSecond, unit: "/s" },
          { what: "  server's processor time for one", value: (cpuSeconds / requests) * 1e6, unit: "us" },
          {
            what: "  of the rate of a stub without a store",
            value: (perSecond / sums.at(-1)!.perSecond) * 100,
            unit: "%",
          },
        );
      }
    }
  }
  console.error("measuring long polls ...");
  for (const [i, own] of figures.entries())
    own.push(...(await servers[i]!.turn(() => longPolls(servers[i]!))));
  return figures;
}

/** Of each server, over all rounds. */
async function byTurns(servers: readonly BenchServer[], words: readonly string[], connections: number) {
  const sums = servers.map((server) => ({ server, perSecond: 0, requests: 0, cpuSeconds: 0 }));
  for (const sum of sums) sum.cpuSeconds -= await sum.server.cpuSeconds();
  for (let round = 0; round < rounds; round++) {
    for (const sum of sums) {
      const { requests, perSecond } = await sum.server.turn(() => run(sum.server, words, connections, 1));
      sum.requests += requests;
      sum.perSecond += perSecond / rounds;
    }
  }
  for (const sum of sums) sum.cpuSeconds += await sum.server.cpuSeconds();
  return sums;
}

async function longPolls(server: BenchServer): Promise<Figure[]> {
  const polls = await runScript("load-v2-watch.ts", [
    "--endpoint",
    server.endpoint,
    "--seconds",
    String(pollSeconds),
  ]);
  return [
    { what: "events to 1,000 long polls of one key", value: Number(polls.eventsPerSecond), unit: "/s" },
    { what: "set to last of them, median", value: Number(polls.p50Ms), unit: "ms" },
    { what: "set to last of them, 99 of 100 below", value: Number(polls.p99Ms), unit: "ms" },
  ];
}

async function run(
  server: BenchServer,
  words: readonly string[],
  connections: number,
  duration: number,
): Promise<{ requests: number; perSecond: number }> {
  const flags = ["-t1", `-c${connections}`, `-d${duration}`, "-s", script, `http://${server.endpoint}`, "--"];
  const { stdout } = await promisify(execFile)(wrk, [...flags, ...words]);
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`wrk: ${stdout}`);
  const number = (form: RegExp): number => Number(form.exec(stdout)?.[1]);
  return { requests: number(/(\d+) requests in/), perSecond: number(/Requests\/sec: +([\d.]+)/) };
}
