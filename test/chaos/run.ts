/**
 * `npm run chaos -- [--minutes 10] [--seed N] [--site lab|processes] [--only LINES] [--mutant NAME]`: real
 * processes under every fault that the machine can make. Ends with code 0 if everything held, 1 if not, 2 if the run could
 * not be made, and prints why. With `--go-client [--executable FILE]`, it runs go-client.ts instead.
 *
 * In the lab it first starts itself anew in a network namespace of its own, so that clients and hosts share a switch that the
 * rest of the machine does not see.
 */
import { spawn } from "node:child_process";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type ChaosResult, runChaos } from "./chaos.ts";
import { runGoClient } from "./go-client.ts";
import { LabSite } from "./lab-site.ts";
import { ProcessSite } from "./process-site.ts";
import { chaosSkipReason } from "./skip-reason.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    minutes: { type: "string", default: "10" },
    site: { type: "string", default: process.getuid?.() === 0 ? "lab" : "processes" },
    voters: { type: "string", default: "3" },
    clients: { type: "string", default: "16" },
    only: { type: "string" },
    keep: { type: "string" },
    mutant: { type: "string" },
    "go-client": { type: "boolean", default: false },
    executable: { type: "string" },
  },
});
const own = "ARGOSY_CHAOS_SPACE";
const site = values["go-client"] ? "processes" : (values.site as "lab" | "processes");

const reason = await chaosSkipReason(site);
if (reason !== undefined) {
  console.error(`chaos: ${reason}`);
  process.exitCode = 2;
} else if (site === "lab" && process.env[own] === undefined) {
  process.exitCode = await inOwnSpace();
} else {
  process.exitCode = await main().catch((error: Error) => {
    console.error(`chaos: the run could not be made: ${error.stack}`);
    return 2;
  });
  // A client of a member that is gone for good may still have a socket to close.
  process.exit();
}

function inOwnSpace(): Promise<number> {
  const words = ["--net", "--", process.execPath, fileURLToPath(import.meta.url), ...process.argv.slice(2)];
  const child = spawn("unshare", words, { stdio: "inherit", env: { ...process.env, [own]: "1" } });
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
  return new Promise((resolve) => child.once("exit", (code) => resolve(code ?? 2)));
}

async function main(): Promise<number> {
  const seed = Number(values.seed);
  const voters = Number(values.voters);
  const minutes = Number(values.minutes);
  const executable = values.executable && resolve(values.executable);
  const keepIn = values.keep ?? join(tmpdir(), `argosy-chaos-failed-${seed}-${process.pid}`);
  if (values["go-client"])
    return (await runGoClient({ seed, minutes, executable, keepIn, stopped: rejectOnSignal() })) ? 0 : 1;
  // Small limits, so that a minute has what a day has: logs cut, segments left, members that need a snapshot.
  // Every other seed changes members although some are down, which etcd's check would rather not.
  const strict = seed % 2 === 1 ? "true" : "false";
  const flags = { "snapshot-count": "1000", "strict-reconfig-check": strict, "log-level": "info" };
  await using place = await (site === "lab"
    ? LabSite.make(voters + 1, flags)
    : ProcessSite.make({ slots: voters + 1, flags, executable, mutant: values.mutant }));
  const result = await Promise.race([
    rejectOnSignal(),
    runChaos(
      {
        seed,
        voters,
        durationMs: minutes * 60_000,
        clients: Number(values.clients),
        keepIn,
        again: `npm run chaos -- --site ${site} --seed ${seed} --minutes ${minutes} --voters ${voters} --clients ${values.clients}`,
        ...(values.only === undefined ? {} : { only: values.only.split(",").map(Number) }),
      },
      { site: place, print: (line) => console.log(line) },
    ),
  ]);
  console.log(`\n${resultLine(result, { seed, minutes })}`);
  return result.problems.length === 0 ? 0 : 1;
}

function rejectOnSignal(): Promise<never> {
  const stop = Promise.withResolvers<never>();
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => stop.reject(new Error(`stopped by ${signal}`)));
  return stop.promise;
}

/** The one-line summary of a run. */
function resultLine(result: ChaosResult, { seed, minutes }: { seed: number; minutes: number }): string {
  const { ok, refused, unknown } = result.operations;
  const total = [...result.faults.values()].reduce((sum, each) => sum + each, 0);
  const byKind = [...result.faults].sort(([a], [b]) => a.localeCompare(b)).map(([kind, n]) => `${kind} ${n}`);
  const left = [...result.skipped].map(([kind, n]) => `${kind} ${n}`);
  return [
    `chaos ${site}, seed ${seed}, ${minutes} min: ${result.problems.length === 0 ? "held" : "FAILED"}`,
    `${ok + refused + unknown} operations (${ok} acknowledged, ${refused} refused, ${unknown} of unknown end)`,
    `${total} faults (${byKind.join(", ")})${left.length > 0 ? `, left out: ${left.join(", ")}` : ""}`,
    `longest silence ${(result.silenceMs / 1000).toFixed(1)} s`,
    result.judged,
  ].join("; ");
}
