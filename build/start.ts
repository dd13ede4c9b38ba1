/**
 * `npm start [-- FLAGS]`: brings dist/agent up to date and runs one agent: a single member, data in ./data, loopback
 * only, unless FLAGS (those of `agent run`) say otherwise. Prints what to try next once it serves.
 */
import { spawn } from "node:child_process";
import { statSync } from "node:fs";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import type { AgentStatus } from "../src/cluster/status/document.ts";
import { mayAdminister } from "../src/network/host/probe.ts";
import { root } from "./platform.ts";
import { bringUpToDate } from "./up-to-date.ts";

const endpoint = "http://127.0.0.1:2379";

try {
  await bringUpToDate();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
if (process.argv.length === 2 && (await fetch(`${endpoint}/version`).catch(() => undefined))) {
  console.error(
    `argosy: ${endpoint} is already in use; stop the process that is listening on it, or choose other ports (see npm start -- --help)`,
  );
  process.exit(1);
}
const owner = statSync(`${root}data`, { throwIfNoEntry: false })?.uid;
const usesDefaultData = process.argv.length === 2 && process.env.AGENT_DATA_DIR === undefined;
if (usesDefaultData && owner !== undefined && ![0, owner].includes(process.getuid!())) {
  console.error('argosy: ./data belongs to another user; run sudo chown -R "$USER" data, or delete it');
  process.exit(1);
}
// Only root can manage systemd's units, but any user can run the embedded supervisor.
const defaults = process.getuid?.() === 0 ? {} : { AGENT_UNIT_DRIVER: "embedded" };
// A process group of its own, so that Ctrl-C reaches it once, through us, and not a second time from the terminal.
const agent = spawn(`${root}dist/agent`, ["run", ...process.argv.slice(2)], {
  cwd: root,
  env: { ...defaults, ...process.env },
  stdio: "inherit",
  detached: true,
});
const ended = new AbortController();
agent.on("error", (error) => {
  console.error(`argosy: failed to start dist/agent: ${error.message}`);
  process.exit(1);
});
agent.on("exit", (code, signal) => {
  ended.abort();
  process.exitCode = code ?? (signal === "SIGTERM" || signal === "SIGINT" ? 0 : 1);
});
forwardSignals();
if (process.argv.length === 2) await hint();

/** Passes each signal on, but a burst of the same only once: npm and the terminal may both deliver a Ctrl-C. */
function forwardSignals(): void {
  let last = -Infinity;
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      if (performance.now() - last < 1000) return;
      last = performance.now();
      agent.kill(signal);
    });
  }
}

/** Null until the agent knows whether it can run units. */
async function settledStatus(): Promise<AgentStatus | null> {
  const response = await fetch(`${endpoint}/argosy/v1/status`, { signal: ended.signal });
  if (!response.ok) return null;
  const status = (await response.json()) as AgentStatus;
  const cannotRunUnits = status.off?.units || status.problems.length > 0;
  return status.machines.length > 0 || (cannotRunUnits && status.unavailable?.length === 0) ? status : null;
}

async function hint(): Promise<void> {
  for (const deadline = performance.now() + 30_000; performance.now() < deadline; await delay(100)) {
    const status = await settledStatus().catch(() => null);
    if (ended.signal.aborted) return;
    if (status)
      return console.log(hintText({ runsUnits: status.machines.length > 0, runsOverlay: mayAdminister() }));
  }
}

function hintText({ runsUnits, runsOverlay }: { runsUnits: boolean; runsOverlay: boolean }): string {
  const units = `Run a unit, and read its output:
  dist/agent unit start examples/hello.service
  dist/agent logs hello.service`;
  const overlay = `Create a VXLAN overlay. This enables IP forwarding and adds the device flannel.1 and firewall rules, which stay until a reboot:
  dist/agent net config set '{"Network":"10.5.0.0/16"}'
  dist/agent net status`;
  return `
The agent is listening on ${endpoint} and stores its data in ./data. Press Ctrl-C to stop it. In another terminal, try:

Store a key:
  dist/agent put greeting hello
  dist/agent get greeting

${runsUnits ? units : "This agent cannot run units; dist/agent status says why."}

${runsOverlay ? overlay : "The overlay network is off, because it requires root (CAP_NET_ADMIN)."}

Show the status, and read the key through the HTTP API:
  dist/agent status
  curl ${endpoint}/v3/kv/range -d '{"key":"Z3JlZXRpbmc="}'
`;
}
