/** What the executable is made of on one platform: the runtime and the three native addons, all from npm packages. */
import process from "node:process";
import { fileURLToPath } from "node:url";

/** The repository's root, with a slash at the end. */
export const root = fileURLToPath(new URL("../", import.meta.url));

export type Arch = "x64" | "arm64";

export interface Platform {
  readonly arch: Arch;
  /** Path of the Node binary. */
  readonly runtime: string;
  /** Name of the binutils program that strips it. */
  readonly strip: string;
  /** Addon name -> path of its prebuilt file for glibc. */
  readonly addons: Readonly<Record<string, string>>;
}

/** Whether this machine can run the executable for `arch`. */
export function isNative(arch: Arch): boolean {
  return process.platform === "linux" && arch === process.arch;
}

/** The directory with the node_modules for `arch`. foreign-modules.ts fills the one for the other architecture. */
export function modulesParent(arch: Arch): string {
  return isNative(arch) ? root : `${root}dist/build/${arch}/`;
}

/** The executable for `arch`, relative to the repository. */
export function executablePathOf(arch: Arch): string {
  return isNative(arch) ? "dist/agent" : `dist/agent-${arch}`;
}

/** The parts for Linux with glibc on `arch`. */
export function platform(arch: Arch): Platform {
  const modules = `${modulesParent(arch)}node_modules/`;
  const level = arch === "x64" ? "linux-x64/classic-level.node" : "linux-arm64/classic-level.armv8.node";
  return {
    arch,
    runtime: `${modules}node-linux-${arch}/bin/node`,
    strip: isNative(arch) ? "strip" : `${arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu-strip`,
    addons: {
      "classic-level": `${root}node_modules/classic-level/prebuilds/${level}`,
      koffi: `${modules}@koromix/koffi-linux-${arch}/linux_${arch}/koffi.node`,
      crc32: `${modules}@node-rs/crc32-linux-${arch}-gnu/crc32.linux-${arch}-gnu.node`,
    },
  };
}

/** `value` as an architecture that we build for, or an error that names them. */
export function archOf(value: string): Arch {
  if (value === "x64" || value === "arm64") return value;
  throw new Error(`--arch ${value}: only x64 and arm64 are supported`);
}
