/** `npm run demo`. */
import process from "node:process";
import { parseArgs } from "node:util";
import { DemoError } from "../demo/control.ts";
import { machineProblem, missingPrograms } from "../demo/requirements.ts";
import { runTask } from "./task.ts";

const usage = `
npm run demo
    Start a cluster of three hosts on this machine, with a guest book whose volume has a standby. Requires root.
    It replaces a demo that is running. Ctrl-C removes it.

npm run demo -- off [HOST]
    Sign the guest book in a loop, and cut the power of HOST, or of the host with its volume. Then count the confirmed entries.

npm run demo -- on [HOST]
    Boot HOST, or every host that is off, and delete the kept copy that a failover has left.

npm run demo -- shell [HOST]
    Open a root shell on HOST (default: h1), or run the script on standard input there. Requires root.

npm run demo -- dashboard
    Print a new login link of the dashboard. Each link works once.

npm run demo -- stop
    Remove the demo, also one that was killed. Requires root.
`;

async function start(): Promise<void> {
  const missing = missingPrograms();
  if (missing) throw new DemoError(missing);
  // Also without root, so that the files in dist belong to the owner of the checkout.
  await (await import("../../build/up-to-date.ts")).bringUpToDate();
  requireRoot("");
  const unsupported = await machineProblem();
  if (unsupported) throw new DemoError(unsupported);
  await (await import("../demo/run.ts")).runDemo();
}

function requireRoot(words: string): void {
  if (process.getuid?.() !== 0)
    throw new DemoError(
      `the hosts are namespaces, which need root; run: sudo env "PATH=$PATH" npm run demo${words}`,
    );
}

async function main(): Promise<void> {
  const { positionals } = parseArgs({ allowPositionals: true });
  const [command, host, ...more] = positionals;
  const takesHost = command === "off" || command === "on" || command === "shell";
  if (takesHost ? more.length > 0 : host !== undefined)
    throw new DemoError("too many arguments; see npm run demo -- --help");
  switch (command) {
    case undefined:
      return start();
    case "off":
    case "on": {
      const { demoEnds, powerOff, powerOn } = await import("../demo/commands.ts");
      return Promise.race([command === "on" ? powerOn(host) : powerOff(host), demoEnds()]);
    }
    case "shell":
      requireRoot(` -- shell ${host ?? ""}`.trimEnd());
      process.exitCode = await (await import("../demo/commands.ts")).openShell(host ?? "h1");
      return;
    case "stop":
      requireRoot(" -- stop");
      await (await import("../demo/run.ts")).removeDemo();
      return console.log("Nothing is left of the demo.");
    case "dashboard":
      return (await import("../demo/commands.ts")).printLink();
    default:
      throw new DemoError(
        `unknown command ${JSON.stringify(command)}; use off, on, shell, dashboard or stop`,
      );
  }
}

await runTask(usage, main).catch((error: Error) => {
  console.error(`npm run demo: ${error.message}`);
  process.exitCode = 1;
});
// The balancer and the dashboard end with this process.
process.exit();
