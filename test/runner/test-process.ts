/**
 * A process of `npm test`: imports the test files that TEST_FILES names, one after the other, so that tap and the sources are loaded once
 * for all of them. After each but the last it tells the runner, in a comment of its TAP, that the file has ended. The last one ends with
 * the process, as every test file does that is started by itself.
 */
import asyncHooks from "node:async_hooks";
import { once } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import process from "node:process";
import fc from "fast-check";
import { cpuSeconds } from "./cpu-time.ts";

// tap follows every promise of the process to know which test an uncaught error belongs to, and that takes a fifth of the time of tests
// with whole agents. Here such an error ends the process instead, as it would an agent; it says itself where it comes from.
const none: asyncHooks.AsyncHook = { enable: () => none, disable: () => none };
asyncHooks.createHook = () => none;
syncBuiltinESMExports();
const { default: tap } = await import("tap");
// Of a rejection that nobody handles tap would tell only when the test is over, which may wait for ever for what failed.
process.on("unhandledRejection", (error) => {
  console.error(error);
  process.exit(1);
});

// Once the runner was killed nobody reads what is tested here; agents and simulations of the tests would go on for minutes.
process.once("disconnect", () => process.kill(-process.pid, "SIGKILL"));
process.channel?.unref();

// Laws are tried with the same inputs every time, so that nobody meets the counterexample of somebody else's code by chance. A file that is
// started by itself tries others.
fc.configureGlobal({ seed: 1 });

const files = JSON.parse(process.env.TEST_FILES ?? "[]") as string[];
const timeoutMs = Number(process.env.TAP_TIMEOUT) * 1000;

for (const [at, file] of files.entries()) {
  // What the file before may have chosen for itself.
  tap.jobs = 1;
  tap.setTimeout(timeoutMs);
  try {
    await import(`../../${file}`);
  } catch (error) {
    tap.error(error, `${file} cannot be loaded`);
  }
  // A file's own limit is for who starts it by itself on a quiet machine.
  tap.setTimeout(timeoutMs);
  if (at === files.length - 1) break;
  while (!tap.idle) await once(tap, "idle");
  const { self, children } = cpuSeconds();
  const seconds = performance.now() / 1000;
  tap.comment(JSON.stringify({ ended: file, seconds, cpuSeconds: self + children }));
}
