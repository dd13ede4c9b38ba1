/**
 * Turns the private members of the store's classes into properties with unique names. Only V8's last tier compiles a write to a private
 * field inline, and it needs thousands of calls first; until then a request takes a tenth more CPU time.
 *
 * The properties are enumerable. So list no file whose objects hold a secret, or are logged, serialized or copied.
 */
import { readFile } from "node:fs/promises";
import { relative } from "node:path";
import { parse, type Token, tokTypes } from "acorn";
import * as esbuild from "esbuild";
import { root } from "./platform.ts";
import { sha256 } from "./runtime/content-file.ts";

const files = [
  "api/transport/(direct-grpc-server|flusher|grpc-call|grpc-connection|input-turns)",
  "api/v3/unary",
  "base/(bounded-queue|cancel|deadlines|memory-account|short-lived-map|turn-budget)",
  "http/http2/.*",
  "peer/(connection|frame|link)",
  "raft/.*",
  "server/(auth/permitted|kv/(client-reads|index-limit|member|quota|reads|waiting-read|watch-pump|writes)|maintenance/apply-meter|replication/.*)",
  "storage/(codec|level|wal)/.*",
  "store/(apply|store|(mvcc|watch|wire)/.*)",
];

export function privateNamesPlugin(): esbuild.Plugin {
  return {
    name: "argosy-private-names",
    setup(build) {
      build.onLoad({ filter: new RegExp(`/src/(${files.join("|")})\\.ts$`) }, async ({ path }) => {
        const source = await readFile(path, "utf8");
        if (!path.startsWith(`${root}src/`) || !source.includes("#")) return undefined;
        const { code } = await esbuild.transform(source, { loader: "ts", target: "node24" });
        return { contents: withoutPrivateNames(code, relative(root, path)), loader: "js" };
      });
    },
  };
}

/** `#name` becomes `name$SUFFIX`. Each top-level statement has its own suffix, so that a subclass cannot collide with its base. */
function withoutPrivateNames(code: string, path: string): string {
  const tokens: Token[] = [];
  const { body } = parse(code, { ecmaVersion: "latest", sourceType: "module", onToken: tokens });
  const suffixes = body.map((_, i) => sha256(Buffer.from(`${path} ${i}`)).slice(0, 6));
  let [result, copied] = ["", 0];
  for (const [i, { type, start, end }] of tokens.entries()) {
    if (type !== tokTypes.privateId) continue;
    if (tokens[i + 1]?.type === tokTypes._in && tokens[i - 1]?.type !== tokTypes.dot)
      throw new Error(`${path} has "#name in object", which build/private-names.ts cannot rewrite`);
    const suffix = suffixes[body.findIndex((statement) => start < statement.end)];
    result += `${code.slice(copied, start)}${code.slice(start + 1, end)}$${suffix}`;
    copied = end;
  }
  return result + code.slice(copied);
}
