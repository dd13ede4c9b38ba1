/** The docs, and the comments that cite them, point only at things that exist. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { test } from "tap";
import { root } from "../build/platform.ts";

const read = (file) => readFileSync(root + file, "utf8");
const exists = (path) => existsSync(root + path);
const pages = globSync(["*.md", "{docs,examples,src}/**/*.md"], { cwd: root });
const code = globSync(["{src,test,build}/**/*.{ts,mjs,story}", "Dockerfile", ".ci/run"], {
  cwd: root,
}).filter((file) => file !== "test/docs.test.ts");

const prose = (text) => text.replace(/^ *```[\s\S]*?^ *```/gm, "");

function anchorsOf(page) {
  const headings = prose(read(page)).match(/(?<=^#+ ).*/gm) ?? [];
  return headings.map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

function brokenLinks(page, text) {
  return (prose(text).match(/(?<=\]\()[^)\s]+(?=\))/g) ?? []).filter((link) => {
    if (/^https?:/.test(link)) return false;
    const [path, anchor] = link.split("#");
    const target = path ? posix.join(posix.dirname(page), path) : page;
    return !exists(target) || (anchor !== undefined && !anchorsOf(target).includes(anchor));
  });
}

/** Source files in backticks, relative to the repository, to src/ or to the page. NAME marks a placeholder. */
function missingSources(page, text) {
  const paths = text.match(/(?<=`)[a-z][\w./-]*\/[\w.-]+\.ts(?=`)/g) ?? [];
  const bases = [".", "src", posix.dirname(page)];
  return paths.filter(
    (path) => !path.includes("NAME") && !bases.some((base) => exists(posix.join(base, path))),
  );
}

const specs = Object.fromEntries(
  ["etcd", "fleet", "flannel"].map((name) => [name, read(`docs/internals/spec/${name}.md`)]),
);

/** A heading, a bold paragraph number, or an item of a numbered list in that chapter. */
function hasSection(spec, number) {
  const [chapter, item] = number.split(".");
  const inChapter = spec.split(/^## /m).find((part) => part.startsWith(`${chapter}. `)) ?? "";
  if (item === undefined) return inChapter !== "";
  return new RegExp(`^((#+ |\\*\\*)${chapter}\\.${item}\\b|${item}\\. )`, "m").test(inChapter);
}

function brokenCitations(text) {
  const files = (text.match(/\bdocs\/[\w/-]+\.md/g) ?? []).filter((path) => !exists(path));
  const cited = text.matchAll(
    /(?<![/\w-])(etcd|fleet|flannel)\.md,? (?:sections? )?([\d.]+(?:(?:, | and )\d[\d.]*)*)/g,
  );
  const sections = [...cited].flatMap(([, name, numbers]) =>
    (numbers.match(/\d+(\.\d+)?/g) ?? [])
      .filter((number) => !hasSection(specs[name], number))
      .map((number) => `${name}.md ${number}`),
  );
  const bare = (text.match(/(?<=\()[a-z-]+\.md/g) ?? []).filter(
    (name) => !pages.some((page) => page.endsWith(`/${name}`)),
  );
  return [...files, ...sections, ...bare];
}

const problemsIn = (files, check) =>
  files.flatMap((file) => check(file, read(file)).map((found) => `${file}: ${found}`));

test("links lead somewhere", async (t) => {
  t.ok(pages.length > 30, "the pages were found");
  t.same(problemsIn(pages, brokenLinks), []);
  t.same(brokenLinks("README.md", "[a](no.md) [b](#no) [c](ARCHITECTURE.md#map)"), ["no.md", "#no"]);
});

test("code blocks are closed", async (t) => {
  t.same(
    pages.filter((page) => /^ *```/m.test(prose(read(page)))),
    [],
  );
});

test("source files named in the docs exist", async (t) => {
  t.same(
    problemsIn(
      pages.filter((page) => !page.includes("/spec/")),
      missingSources,
    ),
    [],
  );
  t.same(missingSources("README.md", "`agent/config/flags.ts` `config/no.ts`"), ["config/no.ts"]);
});

test("pages and specification sections cited in the code exist", async (t) => {
  t.same(
    problemsIn(code, (_file, text) => brokenCitations(text)),
    [],
  );
  t.same(brokenCitations("docs/no.md, etcd.md 15.2, 15.99 and fleet.md section 77"), [
    "docs/no.md",
    "etcd.md 15.99",
    "fleet.md 77",
  ]);
});

test("the index lists every page of the manual", async (t) => {
  const index = "docs/README.md";
  const isListed = (page) => page === index || read(index).includes(`(${posix.relative("docs", page)})`);
  t.same(
    pages.filter((page) => page.startsWith("docs/") && !isListed(page)),
    [],
  );
});

test("the changelog has fewer than 2,000 words", async (t) => {
  const words = read("CHANGELOG.md").trim().split(/\s+/).length;
  t.ok(words < 2000, `it has ${words} words; move the security fixes of earlier releases to SECURITY.md`);
});

test("the README is short", async (t) => {
  t.ok(read("README.md").split("\n").length < 130, "it has fewer than 130 lines");
});
