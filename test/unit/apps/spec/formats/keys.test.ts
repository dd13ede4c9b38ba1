/** Each key that Compose and Quadlet publish is applied, without effect or refused with advice, as the reference says. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { keysWithoutEffect } from "../../../../../src/apps/spec/formats/compose/keys.ts";
import { quadlet, read } from "./files.ts";
import { prefix, skip } from "./oracle/facts.ts";

/** The heading above each key in the first column of a table. */
function documented(page: string): Map<string, string> {
  const sections = readFileSync(
    new URL(`../../../../../docs/reference/${page}`, import.meta.url),
    "utf8",
  ).split(/^## /m);
  return new Map(
    sections
      .filter((text) => /^(Applied|Without effect|Refused)\n/.test(text))
      .flatMap((text) =>
        text
          .match(/^\| `[^|]*/gm)
          .join()
          .match(/[\w/*.-]+/g)
          .map((key) => [key, text.split("\n")[0]]),
      ),
  );
}

function classOf(said: string, key: string, isIgnored: boolean): string {
  const refusal = new RegExp(`(?:\\.|: )${key} is not supported(: .+; .+)?`).exec(said);
  if (refusal) return refusal[1] ? "Refused" : "unknown";
  return isIgnored ? "Without effect" : "Applied";
}

/** `*` is a name, and `[]` an item of a list. */
function schemaPaths(): string[][] {
  const program = readFileSync(join(prefix, "bin/docker-compose"));
  const at = program.indexOf('"compose_spec.json"');
  const schema = JSON.parse(
    program.toString("utf8", program.lastIndexOf("{", at), program.indexOf("\n}", at) + 2),
  );
  const walk = (node, path: string[]): string[][] => [
    ...Object.entries(node.properties ?? {}).flatMap(([key, child]) => [
      [...path, key],
      ...walk(child, [...path, key]),
    ]),
    ...Object.values(node.patternProperties ?? {}).flatMap((child) => walk(child, [...path, "*"])),
    ...(node.items ? walk(node.items, [...path, "[]"]) : []),
    ...[schema.$defs[node.$ref?.split("/").at(-1)], node.oneOf, node.anyOf, node.allOf]
      .flat()
      .flatMap((child) => (child ? walk(child, path) : [])),
  ];
  return walk(schema, []);
}

/** A declaration is read only if a service uses it. */
function fileWith(path: string[]) {
  const put = (base, [key, ...rest]: string[]) => {
    if (key === undefined) return base ?? "a";
    if (key === "[]") return [put(path[2] === "volumes" ? { target: "/a" } : {}, rest)];
    const name = key.replace("*", "a");
    return { ...base, [name]: put(base?.[name], rest) };
  };
  const uses = { networks: ["a"], volumes: ["a:/a"], secrets: ["a"], configs: ["a"] };
  return {
    "c.yaml": JSON.stringify(put({ services: { a: { image: "app", [path[0]]: uses[path[0]] } } }, path)),
  };
}

test("the keys of Compose's schema", { skip }, async (t) => {
  const [page, paths] = [documented("compose.md"), schemaPaths()];
  const patternOf = (path: string[]) => path.filter((key) => key !== "[]").join(".");
  const listed = (path: string[]) => page.get(`/${patternOf(path)}`.replace("/services.*.", ""));
  const [wrong, parents] = [[], new Map()];
  t.ok(paths.length > 300);
  for (const path of paths) {
    if (path.some((_, end) => /Refused|Without/.test(listed(path.slice(0, end))))) continue;
    const isNested = path.length > (path[0] === "services" ? 3 : 1);
    const found = classOf(
      (await read(t, fileWith(path))).said,
      path.at(-1),
      ["version", ...keysWithoutEffect].includes(patternOf(path)),
    );
    if (found !== (listed(path) ?? (isNested && "Applied"))) wrong.push(`${patternOf(path)}: ${found}`);
    parents.set(patternOf(path.slice(0, -1)), path.with(-1, "invented"));
  }
  // Otherwise the keys of a mapping that is never read would count as applied.
  for (const [parent, path] of parents)
    if (classOf((await read(t, fileWith(path))).said, "invented", false) !== "unknown")
      wrong.push(`${parent} accepts any key`);
  t.strictSame(wrong, []);
});

test("the keys of [Container] in Quadlet's manual", { skip }, async (t) => {
  const manual = readFileSync(join(prefix, "share/man/man5/podman-systemd.unit.5"), "utf8");
  const keys = manual
    .split(/^\.SH /m)
    .find((text) => text.startsWith("Container units"))
    .match(/(?<=^\.SS \\fB)\w+/gm);
  const found = {};
  // The manual describes ServiceName= with the keys of all sections.
  for (const key of [...keys, "ServiceName"]) {
    const { said } = await read(t, quadlet(`${key}=a`));
    found[key] = classOf(said, `${key}=`, said.includes(`no effect here: ${key}=`));
  }
  t.strictSame(found, Object.fromEntries(documented("quadlet.md")));
});
