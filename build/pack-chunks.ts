/**
 * `node pack-chunks.ts CHUNKS OUTPUT [--no-cache]`: writes the assets that runtime/start.ts reads. A code cache holds only the functions
 * that V8 has compiled, so a command and the lazy libraries run first. It needs a process of its own for that.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { rootCertificates } from "node:tls";
import { cachedDataVersionTag, setFlagsFromString } from "node:v8";
import { Script } from "node:vm";
import type * as Validator from "../src/host/routes/schema/validator.lazy.ts";
import type * as X509 from "../src/host/tls/x509.lazy.ts";
import { runProgram } from "./runtime/chunk-loader.ts";
import { withCurrentFlags } from "./runtime/code-cache.ts";

export type ChunkOffsets = Record<string, readonly [cacheAt: number, textAt: number, end: number]>;

/** V8 copies a cache that is not aligned. */
const alignment = 8;
/**
 * It goes through the parser and the HTTP client, and fails to connect. With a user, it takes the path of most commands and not that of
 * socket-get.ts, whose `close` event races with the exit and would make the cache differ between builds.
 */
const sampleCommand = ["service", "list", "--user=a:b", "--endpoint=unix:///dev/null/agent.sock"];

const [input, output, noCache] = process.argv.slice(2) as [string, string, string?];
const texts: Record<string, string> = JSON.parse(readFileSync(input, "utf8"));
// Without a cache, this Node may be too old to compile the chunks.
const scripts = new Map(
  Object.entries(noCache ? {} : texts).map(([filename, text]) => [filename, new Script(text, { filename })]),
);
const versionTag = cachedDataVersionTag();

function pack(): void {
  if (cachedDataVersionTag() !== versionTag)
    throw new Error(
      "the sample command has changed V8's flags, so the executable would reject its code cache",
    );
  const parts: Buffer[] = [];
  const offsets: ChunkOffsets = {};
  let at = 0;
  for (const name of Object.keys(texts)) {
    const cache = scripts.get(name)?.createCachedData() ?? Buffer.alloc(0);
    const text = Buffer.from(texts[name]!, "latin1");
    const end = at + cache.length + text.length;
    offsets[name] = [at, at + cache.length, end];
    at = Math.ceil(end / alignment) * alignment;
    parts.push(cache, text, Buffer.alloc(at - end));
  }
  writeFileSync(output, Buffer.concat(parts));
  writeFileSync(`${output}.json`, JSON.stringify(offsets));
  if (!noCache) assertCachesSurviveFlags();
}

function assertCachesSurviveFlags(): void {
  const cache = new Script("0").createCachedData();
  setFlagsFromString("--no-sparkplug");
  if (new Script("1", { cachedData: withCurrentFlags(cache) }).cachedDataRejected)
    throw new Error("the header of V8's code cache has changed; update build/runtime/code-cache.ts");
}

function useLazyLibraries(load: (name: string) => unknown): void {
  (load("./validator.lazy.ts") as typeof Validator).checkPageQuery({ query: { limit: "1" }, body: null });
  const { AsnConvert, Certificate } = load("./x509.lazy.ts") as typeof X509;
  AsnConvert.serialize(AsnConvert.parse(new X509Certificate(rootCertificates[0]!).raw, Certificate));
}

process.once("exit", (code) => {
  const isExpected = noCache || code === 1;
  if (isExpected) pack();
  process.exitCode = isExpected ? 0 : 1;
});
if (!noCache) {
  process.argv.splice(2, Number.POSITIVE_INFINITY, ...sampleCommand);
  useLazyLibraries(runProgram((name) => scripts.get(name)!));
}
