/** Unit files as people type and save them. The installed systemd reads both the clean file and the text that we submit for each form. */
import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { decodeTextFile } from "../../src/base/text-file.ts";
import { typos } from "../../src/cli/unit/typos.ts";
import { UnitsError } from "../../src/units/core/errors.ts";
import { requirementsOf } from "../../src/units/core/requirements.ts";
import { parseSubmittedFile } from "../../src/units/core/submitted-file.ts";
import { parseUnitFile, serializeUnitFile } from "../../src/units/core/unit-file.ts";
import { optionsProblem, regroupOptions } from "../../src/units/core/unit-options.ts";

const analyze = "/usr/bin/systemd-analyze";
const skip = existsSync(analyze) ? false : "needs systemd-analyze (Debian: systemd)";

/** fleet's parser takes a stray continuation line for an option if it contains `=`, so there is a file of each kind. */
const cleanFiles = {
  words: "ExecStart=/bin/echo one \\\n  two \\\n  three",
  flags: "ExecStart=/bin/echo one \\\n  --two=2 \\\n  MyVar=3",
  escaped: "ExecStart=/bin/echo one \\\n  two \\\n  three\\\\",
};
const around = (command: string): string =>
  `[Unit]\nDescription=caf\u00e9\n\n[Service]\n${command}\nEnvironment=A=1\n\n[X-Fleet]\nMachineMetadata="a=b" "c=d"\nGlobal=true\n`;

type Edit = (text: string) => string;
const replace =
  (from: string | RegExp, to: string): Edit =>
  (text) =>
    text.replace(from, to);

/** These must give the result of the clean file, without a warning. */
const harmless: Record<string, Edit> = {
  unchanged: (text) => text,
  "no final newline": (text) => text.trimEnd(),
  "comment first": replace(/^/, "# [not a section]\n"),
  "comment in a continuation": replace("one \\\n", "one \\\n# why\n"),
  "indented comment in a continuation": replace("one \\\n", "one \\\n  ; why=so\n"),
  "continued comment in a continuation": replace("one \\\n", "one \\\n# --old \\\n"),
  "long comment": replace("[Service]\n", `[Service]\n# ${"x".repeat(3000)}\n`),
  "trailing blanks": replace(/(?<!\\)\n/g, " \t\n"),
  indented: replace(/^(?=[[A-Z])/gm, "\t"),
  "blanks around =": replace(/^(\w+)=/gm, "$1 = "),
  "no blank lines": replace(/\n\n/g, "\n"),
  "upper-case value of Global": replace("true", "TRUE"),
};

/** These may also give an error or a warning, which must name this line. */
const doubtful: Record<string, [edit: Edit, line: number]> = {
  "blank after a backslash": [replace("one \\", "one \\ "), 5],
  "missing backslash": [replace("one \\", "one"), 6],
  "comment ending in a backslash": [replace("Description", "# old \\\nDescription"), 3],
  "comment after a header": [replace("[Service]", "[Service] # main"), 4],
  "comment after a value": [replace("true", "true # everywhere"), 12],
  "no-break space": [replace("echo one", "echo\u00a0one"), 5],
  "unclosed header": [replace("[Service]", "[Service"), 4],
  "text before the first section": [replace(/^/, "After=a.service\n"), 1],
  "long line": [replace("A=1", `A=1${" ".repeat(3000)}A=1`), 8],
  "NUL character": [replace("A=1", "A=\x001"), 8],
  "lower-case section": [replace("[Service]", "[service]"), 4],
  "lower-case key": [replace("Environment", "environment"), 8],
  "lower-case fleet section": [replace("[X-Fleet]", "[x-fleet]"), 10],
  "lower-case fleet key": [replace("Global", "global"), 12],
  "misspelt fleet value": [replace("true", "ture"), 12],
  "unquoted metadata": [replace(/"/g, ""), 11],
  "continued fleet value": [replace("Global=", "Global=\\\n"), 12],
};

const lineEnds: Record<string, Edit> = {
  LF: (text) => text,
  CRLF: replace(/\n/g, "\r\n"),
  CR: replace(/\n/g, "\r"),
};

const encodings: Record<string, (text: string) => Buffer> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with BOM": (text) => Buffer.from(`\ufeff${text}`),
  "UTF-16LE": (text) => Buffer.from(`\ufeff${text}`, "utf16le"),
  "UTF-16BE without BOM": (text) => Buffer.from(text, "utf16le").swap16(),
};

/** The text that the cluster would store, and the lines that an error or a warning names. */
function submit(bytes: Buffer): { stored?: string; lines: number[] } {
  const text = decodeTextFile(bytes);
  try {
    const options = parseSubmittedFile(text);
    const sent = regroupOptions(options);
    if (optionsProblem(sent)) throw new Error(`the server would refuse ${JSON.stringify(sent)}`);
    return {
      stored: serializeUnitFile(sent),
      lines: typos("a.service", text, options).map(({ line }) => line),
    };
  } catch (error) {
    if (error instanceof UnitsError && error.detail.code === "units.file-malformed")
      return { lines: [error.detail.line] };
    throw error;
  }
}

/** What each text means to systemd and to the scheduler. */
function meanings(directory: string, texts: readonly string[]): Map<string, string> {
  const paths = texts.map((_, i) => join(directory, `u${i}.service`));
  for (const [i, path] of paths.entries()) writeFileSync(path, texts[i] ?? "");
  const env = { SYSTEMD_LOG_LEVEL: "debug", SYSTEMD_LOG_TARGET: "null", SYSTEMD_UNIT_PATH: directory };
  const { stdout } = spawnSync(analyze, ["verify", "--man=no", ...paths], {
    env,
    encoding: "utf8",
    maxBuffer: 1e8,
  });
  const dumps = stdout.split("-> Unit ");
  return new Map(
    texts.map((text, i) => {
      const dump = dumps.find((each) => each.startsWith(`u${i}.service:`)) ?? "";
      const { global, metadata } = requirementsOf("a.service", parseUnitFile(text));
      const settings = dump.match(/(?:Description|Environment|Command Line): .*/g);
      return [
        text,
        JSON.stringify([settings, global, [...metadata].map(([key, values]) => [key, ...values])]),
      ];
    }),
  );
}

function* forms() {
  const edits = [
    ...Object.entries(harmless).map(([name, edit]) => [name, [edit, 0]] as const),
    ...Object.entries(doubtful),
  ];
  for (const [file, command] of Object.entries(cleanFiles))
    for (const [form, [edit, line]] of edits)
      for (const [end, withEnds] of Object.entries(lineEnds))
        for (const [encoding, encode] of Object.entries(encodings)) {
          const clean = around(command);
          yield {
            name: `${file}, ${form}, ${end}, ${encoding}`,
            clean,
            line,
            bytes: encode(withEnds(edit(clean))),
          };
        }
}

test("each form gives the result of the clean file, or names its line", { skip }, async (t) => {
  const results = [...forms()].map((form) => ({ ...form, ...submit(form.bytes) }));
  const texts = new Set(results.flatMap(({ clean, stored }) => [clean, stored ?? clean]));
  const meaning = meanings(t.testdir({}), [...texts]);
  t.match(meaning.get(around(cleanFiles.words)), "/bin/echo one two three", "systemd's dump is understood");
  const wrong = results.filter(({ clean, line, stored, lines }) => {
    const isClean = stored !== undefined && meaning.get(stored) === meaning.get(clean);
    return line === 0 ? !isClean || lines.length > 0 : !isClean && !lines.includes(line);
  });
  t.same(
    wrong.map(({ name, lines }) => `${name}: lines [${lines}]`),
    [],
  );
});

test("a form that fleet's parser accepts keeps fleet's text, and so its hash", async (t) => {
  const changed = [...forms()].filter(({ bytes }) => {
    const fleetText = textByFleet(bytes.toString());
    return fleetText !== "" && submit(bytes).stored !== fleetText;
  });
  t.same(
    changed.map(({ name }) => name),
    [],
  );
});

function textByFleet(text: string): string {
  try {
    const canonical = serializeUnitFile(parseUnitFile(text));
    // The API has always refused NUL, and systemd a header that spans lines.
    return /\0|^\[[^\]]*[\r\n]/m.test(canonical) ? "" : canonical;
  } catch {
    return "";
  }
}

test("bytes that are not UTF-8 are reported in a value, and do not matter in a comment", async (t) => {
  const latin1 = (text: string) => submit(Buffer.from(text, "latin1")).lines;
  t.same(latin1(around(cleanFiles.words)), [2]);
  t.same(latin1("# caf\u00e9\n[Service]\nExecStart=/bin/true\n"), []);
});
