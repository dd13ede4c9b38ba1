/**
 * `npm run package [-- --arch x64|arm64] [--client] [--fast] [--output DIRECTORY]`: writes a compressed executable and a .deb for
 * each architecture, the npm client, and their SHA256SUMS. `--client` writes only the client. `--fast` trades size for time.
 * `--url URL` is where the files will be published: the client then downloads executables from there, and install.sh is added.
 */
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import process from "node:process";
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import { createGzip } from "node:zlib";
import { buildClient } from "./client.ts";
import { buildDeb } from "./deb.ts";
import { archOf, executablePathOf, root } from "./platform.ts";
import { completeRelease, releaseUrlOf } from "./release.ts";
import { bringUpToDate } from "./up-to-date.ts";

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      arch: { type: "string", multiple: true, default: ["x64", "arm64"] },
      client: { type: "boolean", default: false },
      fast: { type: "boolean", default: false },
      url: { type: "string" },
      output: { type: "string", default: "dist/package" },
    },
  });
  const architectures = [...new Set(values.arch)].map(archOf);
  const { fast } = values;
  const url = values.url === undefined ? undefined : releaseUrlOf(values.url);
  if (url && values.client) throw new Error("--url needs the checksums of the executables; omit --client");
  const directory = resolve(root, values.output);
  const { version } = JSON.parse(await readFile(`${root}package.json`, "utf8"));
  await mkdir(directory, { recursive: true });

  if (values.client) return console.log(`${directory}/${await buildClient(directory)}`);

  const packages: string[] = [];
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
      const { size } = await stat(`${directory}/${name}`);
      packages.push(name);
      console.log(`${directory}/${name}, ${Math.round(size / 1e6)} MB`);
    }
  }
  for (const name of await completeRelease(directory, packages, url)) console.log(`${directory}/${name}`);
}

await main().catch((error: Error) => {
  console.error(`argosy: ${error.message}`);
  process.exitCode = 1;
});
