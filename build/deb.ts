/** The Debian package: /usr/bin/agent and the maintainer scripts of build/debian. */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { licensesName } from "./licenses.ts";
import { type Arch, root } from "./platform.ts";

const run = promisify(execFile);

export interface DebOptions {
  readonly executable: string;
  readonly arch: Arch;
  /** In the format of package.json. */
  readonly version: string;
  readonly directory: string;
  /** Leaves the contents uncompressed. */
  readonly fast: boolean;
}

/** Writes the package to `directory` and returns its file name. */
export async function buildDeb(options: DebOptions): Promise<string> {
  // A tilde sorts a pre-release before its release (deb-version(7)).
  const version = options.version.replace("-", "~");
  const architecture = options.arch === "x64" ? "amd64" : "arm64";
  const name = `argosy_${version}_${architecture}.deb`;
  const tree = await mkdtemp(join(tmpdir(), "argosy-deb-"));
  const add = async (path: string, content: Buffer | string, mode: number): Promise<void> => {
    await mkdir(dirname(join(tree, path)), { recursive: true });
    await writeFile(join(tree, path), content, { mode });
  };
  try {
    let sums = "";
    let kibibytes = 0;
    for (const [path, source, mode] of [
      ["usr/bin/agent", options.executable, 0o755],
      ["usr/share/doc/argosy/copyright", `${root}dist/${licensesName}`, 0o644],
    ] as const) {
      const content = await readFile(source);
      await add(path, content, mode);
      sums += `${createHash("md5").update(content).digest("hex")}  ${path}\n`;
      kibibytes += Math.ceil(content.length / 1024);
    }
    await add("DEBIAN/md5sums", sums, 0o644);
    const fields = `Version: ${version}\nArchitecture: ${architecture}\nInstalled-Size: ${kibibytes}\n`;
    await add("DEBIAN/control", (await readFile(`${root}build/debian/control`, "utf8")) + fields, 0o644);
    for (const script of ["postinst", "prerm", "postrm"])
      await add(`DEBIAN/${script}`, await readFile(`${root}build/debian/${script}`), 0o755);
    // The modes in the package must not depend on the umask.
    await run("chmod", ["-R", "u=rwX,go=rX", tree]);
    const flags = ["--root-owner-group", options.fast ? "-Znone" : "-Zxz"];
    await run("dpkg-deb", [...flags, "--build", tree, join(options.directory, name)]).catch((cause) => {
      throw cause.code === "ENOENT" ? new Error(`cannot build ${name}: install dpkg-deb`, { cause }) : cause;
    });
    return name;
  } finally {
    await rm(tree, { recursive: true, force: true });
  }
}
