/** Loads Lua scripts into HAProxy, for what its rules cannot do. */

/** Earlier versions cannot be relied on to remove data in a filter (haproxy/haproxy#1885). */
export const ifHasLua = ".if feature(LUA) && version_atleast(2.6.12)";

/** For the global section. A Lua state that threads share can crash HAProxy (haproxy/haproxy#2467). */
export function scriptLines(files: readonly string[]): string[] {
  return [
    ifHasLua,
    ".if version_atleast(3.2)",
    "tune.lua.bool-sample-conversion normal",
    ".endif",
    ...files.map((file) => `lua-load-per-thread ${file}`),
    ".endif",
  ];
}
