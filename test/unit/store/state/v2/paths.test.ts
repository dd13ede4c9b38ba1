import { test } from "tap";
import { behindFault, isPath, nameOf, parentOf, pathOf } from "../../../../../src/store/state/v2/paths.ts";

const latin1 = (text: string): string => Buffer.from(text, "utf8").toString("latin1");

test("which keys are paths, and where to look on behind one that is none", async (t) => {
  const paths = [
    "/a",
    "/a/b",
    "/...",
    "/.a",
    "/a./b",
    "/_a",
    latin1("/ä/€/😀"),
    "/a\0b",
    `/${"a/".repeat(511)}a`,
  ];
  for (const name of paths) t.ok(isPath(name), JSON.stringify(name.slice(0, 20)));
  const others: [name: string, next: string][] = [
    ["", "\0"],
    ["a", "a\0"],
    ["/", "/\0"],
    ["/a/", "/a/\0"],
    ["/a//b", "/a/0"],
    ["/./a", "/.0"],
    ["/a/..", "/a/..\0"],
    ["/a/../b", "/a/..0"],
    ["/a/\xff/b", "/a/\u0100"],
    ["/a\xc3b", "/a\xc3c"],
    ["/a\xc3", "/a\xc3\0"],
    ["/\xed\xa0\x80", "/\xed\xa1"],
    [`/${"a/".repeat(600)}a`, `/${"a/".repeat(511)}a0`],
  ];
  for (const [name, next] of others) {
    t.notOk(isPath(name), JSON.stringify(name.slice(0, 20)));
    t.equal(behindFault(name), next);
  }
});

test("names and paths", async (t) => {
  for (const path of ["/", "/a", "/ä/€"]) t.equal(pathOf(nameOf(path)), path);
  t.same(["/a/b", "/a", ""].map(parentOf), ["/a", "", ""]);
});
