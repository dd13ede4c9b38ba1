/** Each story is a process of its own, since how that ends is the point. */
import { spawnSync } from "node:child_process";
import { test } from "tap";

const module = new URL("../../../src/host/readable-watch.ts", import.meta.url).href;

/** In `story`, `watch(ready)` watches a new descriptor that can always be read, and `turn()` lets the loop go round. */
function run(story: string): { ending: number | string | null; output: string; errors: string } {
  const program = `
    import { setImmediate as turn } from "node:timers/promises";
    import koffi from "koffi";
    import { watchReadable } from "${module}";
    const eventfd = koffi.load(null).func("int eventfd(unsigned int, int)");
    const watch = (ready) => watchReadable(koffi, eventfd(1, 0), ready);
    ${story}`;
  const { status, signal, stdout, stderr } = spawnSync(
    process.execPath,
    ["--expose-gc", "--input-type=module", "--eval", program],
    { cwd: import.meta.dirname, encoding: "utf8", timeout: 60_000 },
  );
  return { ending: signal ?? status, output: stdout.trim(), errors: stderr };
}

test("a process ends well although descriptors can still be read", async (t) => {
  const story = "globalThis.kept = Array.from({ length: 20 }, () => watch(() => {})); await turn();";
  t.strictSame(run(story), { ending: 0, output: "", errors: "" });
});

test("an exception of the callback ends the process", async (t) => {
  const { ending, errors } = run(`
    const watched = watch(() => { watched.close(); throw new Error("a bug"); });
    await turn(); await turn();`);
  t.equal(ending, 1);
  t.match(errors, "Error: a bug");
});

test("a watch that is closed is not called, also if it was ready in the same turn", async (t) => {
  const { output } = run(`
    const both = [0, 1].map(() => watch(() => { console.log("ready"); for (const one of both) one.close(); }));
    await turn(); await turn();`);
  t.equal(output, "ready");
});

test("a watch goes on although nobody holds it", async (t) => {
  const { output } = run(`
    let calls = 0;
    watch(() => calls++);
    await turn(); gc(); await turn();
    calls = 0;
    await turn(); await turn();
    console.log(String(calls));`);
  t.equal(output, "2");
});
