/** `npm run install-client [-- --arch x64|arm64] [--prefix DIRECTORY]`: installs the client with the hosts' executables inside it. */
import { spawnSync } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { buildClient } from "./client.ts";
import { archOf, executablePathOf, root } from "./platform.ts";
import { bringUpToDate } from "./up-to-date.ts";

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      arch: { type: "string", multiple: true, default: ["x64", "arm64"] },
      prefix: { type: "string" },
    },
  });
  const { version } = JSON.parse(await readFile(`${root}package.json`, "utf8"));
  const files: Record<string, Buffer> = {};
  for (const arch of values.arch.map(archOf)) {
    await bringUpToDate(arch);
    const executable = await readFile(root + executablePathOf(arch));
    files[`agent-${version}-linux-${arch}.gz`] = gzipSync(executable, { level: 1 });
  }
  const directory = await mkdtemp(join(tmpdir(), "argosy-install-"));
  try {
    const flags = ["--file", join(directory, await buildClient(directory, files))];
    if (values.prefix) flags.push("--prefix", values.prefix);
    // The user's own Node, not the pinned one, determines npm's prefix and runs the client.
    const PATH = `${dirname(process.env.npm_node_execpath ?? process.execPath)}:${process.env.PATH}`;
    const options = { stdio: "inherit", env: { ...process.env, PATH } } as const;
    return spawnSync("sh", [`${root}build/install.sh`, ...flags], options).status ?? 1;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

process.exitCode = await main().catch((error: Error) => {
  console.error(`argosy: ${error.message}`);
  return 1;
});
