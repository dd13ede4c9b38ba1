/**
 * `npm run package [-- --arch x64|arm64] [--client] [--fast] [--output DIRECTORY]`: writes a compressed executable and a .deb for
 * each architecture, the npm client, and their SHA256SUMS. `--client` writes only the client. `--fast` trades size for time.
 */
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import process from "node:process";
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import { createGzip } from "node:zlib";
import { buildClient } from "./client.ts";
import { buildDeb } from "./deb.ts";
import { archOf, executablePathOf, root } from "./platform.ts";
import { sha256 } from "./runtime/content-file.ts";
import { bringUpToDate } from "./up-to-date.ts";

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      arch: { type: "string", multiple: true, default: ["x64", "arm64"] },
      client: { type: "boolean", default: false },
      fast: { type: "boolean", default: false },
      output: { type: "string", default: "dist/package" },
    },
  });
  const architectures = [...new Set(values.arch)].map(archOf);
  const { fast } = values;
  const directory = resolve(root, values.output);
  const { version } = JSON.parse(await readFile(`${root}package.json`, "utf8"));
  await mkdir(directory, { recursive: true });

  const client = await buildClient(directory);
  console.log(`${directory}/${client}`);
  if (values.client) return;

  let sums = `${sha256(await readFile(`${directory}/${client}`))}  ${client}\n`;
  for (const arch of architectures) {
    await bringUpToDate(arch);
    const executable = root + executablePathOf(arch);
    const compressed = `agent-${version}-linux-${arch}.gz`;
    const gzip = createGzip({ level: fast ? 1 : 9, chunkSize: 1 << 20 });
    const [deb] = await Promise.all([
      buildDeb({ executable, arch, version, directory, fast }),
      pipeline(createReadStream(executable), gzip, createWriteStream(`${directory}/${compressed}`)),
    ]);
    for (const name of [compressed, deb]) {
      const bytes = await readFile(`${directory}/${name}`);
      sums += `${sha256(bytes)}  ${name}\n`;
      console.log(`${directory}/${name}, ${Math.round(bytes.length / 1e6)} MB`);
    }
  }
  await writeFile(`${directory}/SHA256SUMS`, sums);
  console.log(`${directory}/SHA256SUMS`);
}

await main().catch((error: Error) => {
  console.error(`argosy: ${error.message}`);
  process.exitCode = 1;
});
