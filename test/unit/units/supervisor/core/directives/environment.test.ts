/** Environment files and where the environment of a process comes from. The rows of files were seen in systemd 252. */
import { test } from "tap";
import { processEnvironment } from "../../../../../../src/units/supervisor/core/directives/environment.ts";
import { parseEnvironmentFile } from "../../../../../../src/units/supervisor/core/directives/environment-file.ts";
import { loadUnit } from "../../../../../../src/units/supervisor/core/directives/load-unit.ts";
import { specifierHost } from "../../../../../support/specifier-host.ts";

test("environment files", async (t) => {
  const cases: [text: string, ...assignments: string[]][] = [
    ["A=1\n  B = x y  \n\nC=\n", "A=1", "B=x y", "C="],
    [`A="x y"'z' \nB="a"b\nC=a"b"\n`, "A=x yz", "B=ab", 'C=a"b"'],
    ["# A=1\n; B=2\nC=3 # d\n", "C=3 # d"],
    ["# a \\\nB=2\nC=3\n", "C=3"],
    ["export A=1\n1B=2\n=c\nno\nD=4", "D=4"],
    ["A=x\\\ny\nB=a\\ \nC=\\$d\\n\n", "A=xy", "B=a ", "C=$dn"],
    ['A="a\\"b\\$c\\n\\\nd"\n', 'A=a"b$c\\nd'],
    [`A='a\\'b\nB=$A \${A}\r\n`, "A=a\\b", `B=$A \${A}`],
    ['A="never\nclosed', "A=never\nclosed"],
  ];
  for (const [text, ...assignments] of cases)
    t.strictSame(
      parseEnvironmentFile(text).map(({ name, value }) => `${name}=${value}`),
      assignments,
      JSON.stringify(text),
    );
});

test("lines of an environment file that are ignored or misread are reported", async (t) => {
  const cases: [text: string, ...lines: number[]][] = [
    ["# a\r\nA=1\r\n\r\nB='2'"],
    ["A=1\r\nexport B=2\r\nC\r\n", 2, 3],
    ["A='1 # a'\nB=2 # b\n", 2],
    ["A=1\r# a \\\rB=2\r", 2],
    ["A=1\nB=a \\\r\n b\r\n", 2, 3],
    ['A=1\nB="a\nC=2\n', 2],
  ];
  for (const [text, ...lines] of cases) {
    const reported: number[] = [];
    parseEnvironmentFile(text, (line) => reported.push(line));
    t.same(reported, lines, JSON.stringify(text));
  }
});

test("later sources win, and what is unset goes last", async (t) => {
  const text = `[Service]
ExecStart=/bin/true
Environment=A=unit B=unit
PassEnvironment=A P Q
UnsetEnvironment=U V=1 W=1`;
  const unit = loadUnit("a.service", text, specifierHost);
  if (unit.load !== "loaded" || unit.body.type !== "service") throw new Error("not loaded");
  const environment = processEnvironment(unit.body.service.exec, {
    given: Object.entries({ PATH: "/bin", A: "given", U: "1", V: "1", W: "2" }),
    inherited: { A: "agent", P: "agent", R: "agent" },
    files: [[{ name: "B", value: "file" }], [{ name: "C", value: "file" }]],
  });
  t.strictSame(Object.fromEntries(environment), {
    PATH: "/bin",
    A: "unit",
    B: "file",
    C: "file",
    P: "agent",
    W: "2",
  });
});
