/**
 * `node every-command.mjs LIB LINES`: loads every module of an installed client, runs the command lines, and prints the outcomes as JSON.
 * They share one process, because a start takes longer than most commands.
 */
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [lib, lines] = process.argv.slice(2);
const outcomes = {};
let front;
for (const file of readdirSync(lib).filter((name) => /\.c?js$/.test(name) && name !== "main.js")) {
  const module = await import(`${lib}/${file}`).catch((error) => {
    if (!error.message.includes("needs a Linux host")) throw error;
  });
  front ??= module?.agentFront;
}
for (const line of JSON.parse(lines)) {
  let stderr = "";
  const terminal = {
    environment: process.env,
    complain: (...more) => (stderr += more.join("\n")),
    out() {},
    write() {},
    document() {},
    async flushed() {},
    input: async () => "x",
    secret: async () => "x",
    async *chunks() {
      yield Buffer.from("x");
    },
  };
  const exited = front(line.split(" "), terminal).catch((error) => error.stack);
  outcomes[line] = { code: await Promise.race([exited, sleep(120_000, "timed out")]), stderr };
}
process.stdout.write(JSON.stringify(outcomes), () => process.exit());
