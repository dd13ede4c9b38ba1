/** The part of an agent that serves the CNI plugin, in the network namespace that a test has put it in. Tells the parent what it is asked. */
import { readlinkSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { openCni } from "../../../../../src/network/shell/cni/open.ts";

const options = JSON.parse(process.argv[2] ?? "{}") as { socket: string; subnetFile: string };
const delay = monitorEventLoopDelay({ resolution: 1 });
delay.enable();
const close = await openCni(options, {
  clock: systemClock,
  logger: { ...silent, warn: (fields, message) => console.error(message, fields) },
});
process.on("message", async (message: "facts" | "stop") => {
  if (message === "facts") {
    const namespace = readlinkSync("/proc/self/ns/net");
    process.send?.({ namespace, longestTurnMs: delay.max / 1e6 });
    delay.reset();
  } else {
    await close();
    process.disconnect();
  }
});
process.send?.("ready");
