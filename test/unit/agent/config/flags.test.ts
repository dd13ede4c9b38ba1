import { glob, readFile } from "node:fs/promises";
import { test } from "tap";
import { flagReference, flagReferencePath } from "../../../../build/docs.ts";
import { root } from "../../../../build/platform.ts";
import { flagGroups, flagTable, read } from "../../../../src/agent/config/flags.ts";
import { loadAllCommands } from "../../../../src/cli/agent-commands.ts";
import { parse } from "../../../../src/cli/parse.ts";

const agentCommands = await loadAllCommands();

const rows = Object.entries(flagTable);

test("the reference page is up to date", async (t) => {
  t.equal(await readFile(flagReferencePath, "utf8"), flagReference(), "run: npm run docs");
});

test("no name or alias is declared twice", async (t) => {
  const names = Object.values(flagGroups).flatMap((group) =>
    Object.entries(group).flatMap(([name, [, , details]]) => [name, ...(details?.aliases ?? [])]),
  );
  t.same(names, [...new Set(names)]);
});

test("every default is a valid value of its flag", async (t) => {
  for (const [name, [value]] of rows.filter(([, [value]]) => value.default !== undefined))
    t.strictSame(read({ [name]: value.default }, name), read({}, name), name);
});

test("a range includes its ends and nothing beyond", async (t) => {
  for (const [name, [{ type, range }]] of rows.filter(([, [value]]) => value.range)) {
    const given = (number) => read({ [name]: `${number}${type === "duration" ? "ms" : ""}` }, name);
    t.equal(given(range[1]), range[1], name);
    if (range[0] > 0) t.equal(given(range[0]), range[0], name);
    for (const beyond of [range[0] - 1, range[1] + 1])
      t.throws(() => given(beyond), { code: "config.invalid", detail: { flag: name } }, `${name}=${beyond}`);
  }
});

test("every flag is used", async (t) => {
  let text = "";
  for await (const file of glob(["src/agent/config/*.ts", "src/cli/run/handler.ts"], { cwd: root }))
    if (file !== "src/agent/config/flags.ts") text += await readFile(root + file, "utf8");
  const isUsed = (name) =>
    text.includes(`"${name}"`) || new RegExp(`flags\\.${name}\\b|{ ${name},`).test(text);
  t.same(
    rows.map(([name]) => name).filter((name) => !isUsed(name)),
    [],
  );
});

test("--help lists the common flags first, then each group", async (t) => {
  const { text } = await parse(agentCommands, ["run", "--help"], {});
  const headings = text.match(/^\S.*:$/gm);
  t.same(headings.slice(1, -1), ["Common flags:", ...Object.keys(flagGroups).map((group) => `${group}:`)]);
  const [, , common] = text.split(/^\S.*:$/m);
  t.equal(common.match(/^ {2,6}--/gm).length, 12);
  t.match(common, "--data-dir VALUE  [$AGENT_DATA_DIR]\n      Path to the data directory (default: data)\n");
});
