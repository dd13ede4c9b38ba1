import fc from "fast-check";
import { test } from "tap";
import { UnitsError } from "../../../../src/units/core/errors.ts";
import { parseSubmittedFile } from "../../../../src/units/core/submitted-file.ts";
import { parseUnitFile, serializeUnitFile } from "../../../../src/units/core/unit-file.ts";
import { optionsProblem, regroupOptions } from "../../../../src/units/core/unit-options.ts";
import { readUnitText } from "../../../../src/units/core/unit-text.ts";

const user = { section: "Service", name: "User", value: "nobody" };
const pieces = fc.constantFrom("\\", "\\\n", "\n", "\r", "#", " ", "a", "=", "[", "]", "[Unit]", "After=x");

test("text that would leave its section, name or value is refused", async (t) => {
  for (const [section, name, value, problem] of [
    ["Service", "Environment", "a\n[Unit]\nAfter=x", /contains a newline/],
    ["Service", "Environment", "a\\\\\nExecStartPre=x", /contains a newline/],
    ["Service", "Environment", "a\\\n#\nExecStartPre=x", /contains a newline/],
    ["Service", "Environment", "a\rExecStartPre=x", /carriage return/],
    ["Service", "Environment", "a\\", /continue into the option User/],
    ["Service", "Environment", "a\\\n#", /continue into the option User/],
    ["Service", "ExecStartPre=x\nEnvironment", "a", /a name cannot/],
    ["Service", " [Unit", "]", /a name cannot/],
    ["Service", "#Environment", "a", /a name cannot/],
    ["Service]\nExecStartPre=x\n[Unit", "After", "a", /invalid section name/],
  ] as const)
    t.match(
      optionsProblem([{ section, name, value }, user]),
      problem,
      JSON.stringify([section, name, value]),
    );
});

test("what fleet's own fleetctl sends for valid files is accepted", async (t) => {
  for (const text of [
    "ExecStart=a \\\n  b\nUser=c\n",
    "ExecStart=a \\\n\nUser=c\n",
    "ExecStart=a \\\n# old \\\n  b\nUser=c\n",
    "ExecStart=a \\\r\n  --b=1\r\nUser=c\r\n",
    "Environment=A=1 \\\n# why\n  B=2\nUser=c\n",
  ])
    t.equal(optionsProblem(parseUnitFile(`[Service]\n${text}`)), undefined, JSON.stringify(text));
});

test("an accepted value never adds or hides an option", async () => {
  fc.assert(
    fc.property(
      fc.string({ unit: pieces, maxLength: 8 }),
      fc.constantFrom("Service", "X-Fleet"),
      (value, section) => {
        const options = [
          { section, name: "Environment", value },
          { ...user, section },
        ];
        if (optionsProblem(options)) return true;
        const text = serializeUnitFile(options);
        const read = section === "X-Fleet" ? parseUnitFile(text) : readUnitText(text)?.options;
        return (
          read?.map((option) => `${option.section} ${option.name}`).join() ===
          `${section} Environment,${section} User`
        );
      },
    ),
    { numRuns: 3000 },
  );
});

test("any file gives an error with a line, or options that the API accepts with the same text", async () => {
  fc.assert(
    fc.property(fc.string({ unit: pieces, maxLength: 12 }), (body) => {
      let options: ReturnType<typeof parseSubmittedFile>;
      try {
        options = parseSubmittedFile(`[Service]\nA=${body}`);
      } catch (error) {
        return (
          error instanceof UnitsError && error.detail.code === "units.file-malformed" && error.detail.line > 0
        );
      }
      const sent = regroupOptions(options);
      return optionsProblem(sent) === undefined && serializeUnitFile(sent) === serializeUnitFile(options);
    }),
    { numRuns: 3000 },
  );
});
