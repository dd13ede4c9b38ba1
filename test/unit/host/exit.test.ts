import { spawnSync } from "node:child_process";
import { buildSync } from "esbuild";
import { test } from "tap";

/**
 * The large buffer and the young collections bring the heap to its limit. The calls then start a background compilation that needs a
 * new page. After this, `process.exit` never returns in Node 24.
 */
const blockCompiler = `
  globalThis.kept = new ArrayBuffer(24 << 20);
  const large = new Function("a", Array.from({ length: 3000 }, (_, i) => "if (a === " + i + ") a = Math.abs(a, a, a);").join(""));
  for (let i = 0; i < 10; i++) gc({ type: "minor" });
  for (let i = 0; i < 60; i++) large(-1);
`;

/** Bundled, because stripping types at run time would grow the heap beyond the size at which V8 behaves this way. */
function run(ending) {
  const contents = `import { exitNow, exitWhenIdle } from "../../../src/host/exit.ts"; ${blockCompiler} ${ending}`;
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    write: false,
  });
  return spawnSync(process.execPath, ["--expose-gc", "--eval", outputFiles[0].text], {
    env: {},
    timeout: 20_000,
    killSignal: "SIGKILL",
  });
}

test("the process exits while a compiler thread waits for a garbage collection", async (t) => {
  t.equal(run("exitNow(3)").status, 3);
  t.equal(run("exitWhenIdle()").status, 0, "with an empty event loop");
  t.equal(run("setInterval(() => {}, 1000); exitWhenIdle()").status, 0, "with a timer left running");
});
