/** The npm package `argosy-client`: src/main.ts as plain JavaScript, without the modules that need a Linux host. */
import { copyFile, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import * as esbuild from "esbuild";
import { create, type WriteEntry } from "tar";
import { bundleDashboard } from "./dashboard.ts";
import { libraryPatches } from "./library-patches.ts";
import { licensesName, licensesText, packagesOf } from "./licenses.ts";
import { root } from "./platform.ts";
import { sourceCommit } from "./sources.ts";

/** Modules below src/ whose `import()` fails in the client, each with what the error calls it. */
const hostOnly: Readonly<Record<string, string>> = {
  "cli/cni/install.ts": "net cni install",
  "cli/compat/etcdctl/snapshot/restore.ts": "snapshot restore",
  "cli/compat/etcdctl/v2/backup.ts": "backup",
  "cli/doctor/handler.ts": "doctor",
  "cli/run/handler.ts": "run",
  "cli/setup/firewall.ts": "net firewall",
  "cli/setup/init.ts": "init without --host USER@HOST",
  "cli/setup/join.ts": "join",
  "cli/setup/reset.ts": "reset",
  "cli/snapshot/restore.ts": "snapshot restore",
  "host/libc.ts": "this command",
  "store/storage/wal/bounded-write.ts": "this command",
};

/** Modules below src/ with another text in the client. */
const substitutes: Readonly<Record<string, string>> = {
  "cli/fronts.ts": `export const frontFor = () => async () => /argosy(\\.js)?$/.test(process.argv[1])
    ? (await import("../../build/runtime/argosy-front.ts")).argosyFront
    : (await import("./agent-front.ts")).agentFront;`,
  "host/assets.ts": `import { readFileSync } from "node:fs";
    export const readAsset = (name) => readFileSync(new URL("asset." + name.replace("/", ".") + ".gz", import.meta.url));`,
  "host/crc32c.ts": `export { crc32c } from "../base/crc32c.ts";`,
  "host/lazy-module.ts": `import { createRequire } from "node:module";
    export const requireLazy = (from, path) => createRequire(from)(path.replace(/ts$/, "cjs"));`,
};

const common = {
  absWorkingDir: root,
  bundle: true,
  platform: "node",
  target: "node22",
  minifyWhitespace: true,
  minifySyntax: true,
  legalComments: "none",
  metafile: true,
  logLevel: "error",
} as const;

/** Writes the package to `directory`, with `files` beside its scripts, and returns its file name. */
export async function buildClient(
  directory: string,
  files: Readonly<Record<string, string | Buffer>> = {},
): Promise<string> {
  const { version, license } = JSON.parse(await readFile(`${root}package.json`, "utf8"));
  const manifest = {
    name: "argosy-client",
    version,
    description: "The agent command for managing Argosy clusters from macOS, Windows and Linux",
    license,
    type: "module",
    engines: { node: ">=22.15" },
    // Two files, because on Windows a script does not learn the name of its command.
    bin: { agent: "agent.js", argosy: "argosy.js" },
  };
  const name = `${manifest.name}-${version}.tgz`;
  const work = await mkdtemp(join(tmpdir(), "argosy-client-"));
  const tree = join(work, "package");
  try {
    const inputs = await bundleClient(join(tree, "lib"), version);
    await writeFile(join(tree, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
    await writeFile(join(tree, licensesName), licensesText(packagesOf(inputs)));
    for (const [file, content] of Object.entries(files)) await writeFile(join(tree, file), content);
    for (const script of Object.values(manifest.bin))
      await copyFile(`${root}build/runtime/client-start.mjs`, join(tree, script));
    await pack(work, join(directory, name));
    return name;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

/** Packs `package/` of the directory. The same files give the same archive, on Linux and on macOS. */
async function pack(directory: string, file: string): Promise<void> {
  const entries = await readdir(join(directory, "package"), { recursive: true, withFileTypes: true });
  const paths = entries
    .filter((entry) => entry.isFile())
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)));
  const onWriteEntry = (entry: WriteEntry): void => {
    // `portable` would keep what the umask has removed.
    entry.stat!.mode = 0o100644;
  };
  const mtime = new Date(Date.UTC(2000, 0));
  await create({ cwd: directory, file, gzip: true, portable: true, mtime, onWriteEntry }, paths.sort());
}

/** Returns the source files. */
async function bundleClient(outdir: string, version: string): Promise<string[]> {
  const results = await Promise.all([
    esbuild.build({
      ...common,
      entryPoints: ["src/main.ts"],
      outdir,
      format: "esm",
      splitting: true,
      // For the CommonJS libraries, which require Node's modules.
      banner: { js: 'const require=process.getBuiltinModule("module").createRequire(import.meta.url);' },
      define: {
        "process.argv0": '"agent"',
        __ARGOSY_BUILD__: JSON.stringify(`argosy-build ${version} ${(await sourceCommit()) ?? ""}`),
      },
      plugins: [clientPlugin, libraryPatches()],
    }),
    esbuild.build({
      ...common,
      entryPoints: ["src/host/tls/x509.lazy.ts"],
      outdir,
      entryNames: "[name]",
      outExtension: { ".js": ".cjs" },
      format: "cjs",
    }),
  ]);
  const dashboard = await bundleDashboard(join(outdir, "asset"));
  return [...dashboard.inputs, ...results.flatMap(({ metafile }) => Object.keys(metafile.inputs))];
}

const clientPlugin: esbuild.Plugin = {
  name: "argosy-client",
  setup(build) {
    build.onResolve({ filter: /^(koffi|level|@node-rs\/.*)$/ }, ({ path }) => ({
      errors: [{ text: `the client cannot load ${path}; list the command in hostOnly of build/client.ts` }],
    }));
    const paths = Object.keys({ ...hostOnly, ...substitutes });
    build.onLoad({ filter: new RegExp(`/src/(${paths.join("|")})$`) }, ({ path }) => {
      const name = relative(`${root}src`, path);
      return { contents: substitutes[name] ?? failingModule(hostOnly[name]!) };
    });
  },
};

/** It has no exports, so a static import of it fails the build. */
function failingModule(command: string): string {
  const message = `${command} needs a Linux host; run it there with the agent executable, not with the npm client`;
  return `import { failure } from ${JSON.stringify(`${root}src/cli/errors.ts`)};
    throw failure(${JSON.stringify(message)});
    export {};`;
}
