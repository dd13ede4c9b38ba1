/** Programs run with their input, output and status, and what goes wrong is said by name. */
import { test } from "tap";
import { Commands } from "../../../../src/host/command/commands.ts";
import { CommandError } from "../../../../src/host/command/errors.ts";

for (const kind of ["memfd", "pipe"]) {
  const commands = new Commands({ usesPipes: kind === "pipe" });

  test(`${kind}: input, output, errors and status`, async (t) => {
    const long = "0123456789".repeat(50_000);
    t.equal((await commands.run("cat", [], { input: long })).output, long, "more than a pipe holds");
    t.same(await commands.run("sh", ["-c", "echo out; echo err >&2; exit 3"]), {
      status: 3,
      output: "out\n",
      errors: "err\n",
    });
    t.equal((await commands.run("sh", ["-c", "kill -9 $$"])).status, null, "ended by a signal");
    t.equal(
      (await commands.run("sh", ["-c", "kill -13 $$"])).status,
      null,
      "signals that Node ignores count",
    );
  });

  test(`${kind}: the environment is what is given`, async (t) => {
    const { output } = await commands.run("/usr/bin/env", [], { environment: { CNI_COMMAND: "ADD" } });
    t.equal(output, "CNI_COMMAND=ADD\n");
  });

  test(`${kind}: many at once`, async (t) => {
    const numbers = Array.from({ length: 20 }, (_, number) => `${number}`);
    const results = await Promise.all(numbers.map((number) => commands.run("echo", [number])));
    t.same(
      results.map(({ output }) => output.trim()),
      numbers,
    );
  });

  test(`${kind}: errors`, async (t) => {
    const codeOf = (error: unknown): string => (error instanceof CommandError ? error.code : String(error));
    t.equal(await commands.run("no-such-program", []).catch(codeOf), "command.missing");
    t.equal(await commands.run("sleep", ["60"], { timeoutMs: 50 }).catch(codeOf), "command.timeout");
  });

  test(`${kind}: all three descriptors are of that kind`, async (t) => {
    const { output } = await commands.run(
      "readlink",
      [0, 1, 2].map((fd) => `/proc/self/fd/${fd}`),
    );
    t.same(output.match(/memfd|pipe/g), [kind, kind, kind]);
  });

  test(`${kind}: a descendant that keeps the output open is not waited for`, async (t) => {
    const { output } = await commands.run("sh", ["-c", "sleep 600 & echo $!"]);
    t.match(output, /^\d+\n$/);
    t.ok(process.kill(Number.parseInt(output, 10)));
  });
}
