/** Command lines, as systemd 252 reads and runs them: every row was seen there (test/lab/unit-language.test.ts asks it anew). */
import { test } from "tap";
import { parseCommandLines } from "../../../../../../src/units/supervisor/core/directives/command-line.ts";
import { argvOf } from "../../../../../../src/units/supervisor/core/directives/variables.ts";
import { specifierHost } from "../../../../../support/specifier-host.ts";

const context = { unit: "a.service", host: specifierHost };

test("one value, its commands", async (t) => {
  const cases: [text: string, ...commands: string[][]][] = [
    [
      "/bin/sh -c 'a;b' ; ; /bin/true ;/bin/false ; ls;",
      ["/bin/sh", "-c", "a;b"],
      ["/bin/true", ";/bin/false"],
      ["ls;"],
    ],
    [`/bin/echo '' "" a''b ""`, ["/bin/echo", "", "", "ab", ""]],
    [`/bin/echo a\tb   c\\ d "e\\ f" 'g\\'h' \\'i`, ["/bin/echo", "a", "b", "c\\ d", "e\\ f", "g'h", "'i"]],
    ['"/bin/with space" a', ["/bin/with space", "a"]],
    ["/bin/echo \\; ; /bin/true", ["/bin/echo", ";"], ["/bin/true"]],
    [`/bin/echo ";" a ';' b\\; c`, ["/bin/echo", ";", "a", ";", "b\\;", "c"]],
    ['/bin/a \\;b \\; "\\;" \\\\; ;', ["/bin/a", "\\;b", ";", "\\;", "\\;"]],
    ["/bin/a \\x41\\101\\s\\u00e9\\xc3\\xa9\\n", ["/bin/a", "AA éé\n"]],
    ["a%%b %n %p % %", ["a%b", "a.service", "a", "%", "%"]],
    ['/bin/echo a ; -"', ["/bin/echo", "a"]],
    ["", ...[]],
  ];
  for (const [text, ...commands] of cases)
    t.strictSame(
      parseCommandLines(text, context).commands.map((command) => command.words),
      commands,
      text,
    );
});

test("prefixes", async (t) => {
  const usual = { ignoreFailure: false, expandVariables: true, privileges: "unit" };
  const cases: [text: string, command: object][] = [
    [
      "-@+:/bin//x y",
      { path: "/bin/x", words: ["y"], ignoreFailure: true, expandVariables: false, privileges: "full" },
    ],
    ["!/bin/x", { path: "/bin/x", words: ["/bin/x"], ...usual, privileges: "no-user-change" }],
    ["!!/bin/x", { path: "/bin/x", words: ["/bin/x"], ...usual }],
    ['@/bin/x "" b', { path: "/bin/x", words: ["", "b"], ...usual }],
    ["--x", { path: "-x", words: ["-x"], ...usual, ignoreFailure: true }],
  ];
  for (const [text, command] of cases)
    t.strictSame(parseCommandLines(text, context).commands, [command], text);
});

test("what makes the unit unusable, and what only its line", async (t) => {
  for (const text of [
    "$FOO/bar a",
    "bin/a",
    "@/bin/a",
    "/bin/a/",
    "/bin/a %z",
    '/bin/echo "',
    "..",
    "/",
    "!+/bin/a",
    "!!!/bin/a",
  ])
    t.match(parseCommandLines(text, context), { commands: [], fatal: true, problem: /./ }, text);
  for (const text of ["- /bin/x", "-@/bin/a", "-/bin/a %z", '-/bin/echo "', '"'])
    t.match(parseCommandLines(text, context), { commands: [], fatal: false, problem: /./ }, text);
});

test("variables", async (t) => {
  const environment = new Map([
    ["X", "one two"],
    ["Y", `'a b' c\\ d "e\\"f"`],
    ["Z", ""],
    ["Q", "un'closed x"],
    ["W", "a\\"],
  ]);
  const cases: [text: string, ...words: string[]][] = [
    [`$X \${X} x$X $$X $$`, "one", "two", "one two", "x$X", "$X", "$"],
    ["$Y", "a b", "c d", 'e"f'],
    [`a $Z \${Z} $N \${N} b$N`, "a", "", "", "b$N"],
    ["$Q $W", "unclosed x", "a"],
    [`\${X:-a} \${$Y$$X $ x`, `\${X:-a}`, `\${$Y$$X`, "x"],
    ['"$X"', "one", "two"],
  ];
  for (const [text, ...words] of cases) {
    const [command] = parseCommandLines(`/bin/echo ${text}`, context).commands;
    t.strictSame(argvOf(command!, environment).slice(1), words, text);
  }
  const [literal] = parseCommandLines(":/bin/echo $X $$", context).commands;
  t.strictSame(argvOf(literal!, environment), ["/bin/echo", "$X", "$$"]);
});
