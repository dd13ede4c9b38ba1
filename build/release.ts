/** The files of a release that hold the checksums of other files: the client, install.sh and SHA256SUMS. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "../src/cli/setup/download.ts";
import { buildClient } from "./client.ts";
import { root } from "./platform.ts";
import { sha256 } from "./runtime/content-file.ts";

/** The URL becomes part of a shell script, so it may not contain quotes. */
export function releaseUrlOf(text: string): string {
  if (/^https?:\/\/[\w.:/%+~-]{1,1000}$/.test(text) && URL.canParse(text)) return text.replace(/\/+$/, "");
  throw new Error(
    `invalid --url "${text}"; pass the http:// or https:// URL of a directory, without a login or a query`,
  );
}

/** `packages` are in `directory`, which will be published at `url`. Returns the names of the new files. */
export async function completeRelease(
  directory: string,
  packages: readonly string[],
  url: string | undefined,
): Promise<string[]> {
  const files: Record<string, Release["files"][string]> = {};
  const record = (name: string): void => {
    const content = readFileSync(join(directory, name));
    files[name] = { sha256: sha256(content), bytes: content.length };
  };
  packages.forEach(record);
  const client = await buildClient(directory, url ? { "release.json": JSON.stringify({ url, files }) } : {});
  record(client);
  const sumsOf = (names: readonly string[]): string =>
    names.map((name) => `${files[name]!.sha256}  ${name}\n`).join("");
  const added = [client];
  if (url) {
    const script = readFileSync(`${root}build/install.sh`, "utf8")
      .replace("@URL@", url)
      .replace("@VERSION@", JSON.parse(readFileSync(`${root}package.json`, "utf8")).version)
      .replace("@CHECKSUMS@", sumsOf([client, ...packages]));
    writeFileSync(join(directory, "install.sh"), script, { mode: 0o755 });
    record("install.sh");
    added.push("install.sh");
  }
  writeFileSync(join(directory, "SHA256SUMS"), sumsOf([...added, ...packages]));
  return [...added, "SHA256SUMS"];
}
