/**
 * Loads a native addon that is embedded in the executable. dlopen(3) needs a file: a memory file if possible, which works with a read-only
 * root and noexec mounts. Without /proc or memfd_create(2), the addon is written once to a private directory and checked against its digest.
 */
import { constants } from "node:os";
import process from "node:process";
import { getRawAsset } from "node:sea";
import { AgentError, messageOf } from "../../src/base/errors.ts";
import { contentFile } from "./content-file.ts";
import { memoryFile } from "./memory-file.ts";
import { candidateDirectories, openPrivateDirectory } from "./private-directory.ts";

/** Loads the asset `name` (SHA-256 `digest`), the addon at position `index`, and returns its exports. Throws AgentError with every attempt. */
export function loadNativeAddon(name: string, index: number, digest: string): unknown {
  const uid = process.geteuid?.() ?? 0;
  const content = (): Uint8Array => new Uint8Array(getRawAsset(`${name}.node`));
  const inDirectory = (path: string) => (): string =>
    contentFile(openPrivateDirectory(path, uid), name, digest, uid, content);
  const files = [
    () => memoryFile(index, content()),
    ...candidateDirectories({ uid, env: process.env }).map(inDirectory),
  ];
  const failures: string[] = [];
  for (const file of files) {
    try {
      const module = { exports: {} };
      process.dlopen(module, file(), constants.dlopen.RTLD_NOW);
      return module.exports;
    } catch (error) {
      failures.push(messageOf(error).split("\n")[0] ?? "");
    }
  }
  throw new AgentError(
    `cannot load the native addon ${name} (${failures.join("; ")}); mount /proc and permit memfd_create, ` +
      "or set CACHE_DIRECTORY to a directory that only this user can write to, on a file system without noexec",
    { code: "addon.not-loaded" },
  );
}

/** For an addon that only makes the agent faster: tries the memory file alone, and exports nothing if that fails. */
export function loadOptionalAddon(name: string, index: number): unknown {
  const module = { exports: {} };
  try {
    const file = memoryFile(index, new Uint8Array(getRawAsset(`${name}.node`)));
    process.dlopen(module, file, constants.dlopen.RTLD_NOW);
  } catch {
    // A minimal root file system may lack librt.so.1, which Node itself does not need.
  }
  return module.exports;
}
