/** Variables in Quadlet files, and the limits on what small files expand to. */
import { test } from "tap";
import { compose, quadlet, read } from "./files.ts";

const times = (count: number, text: (index: number) => string) =>
  Array.from({ length: count }, (_, index) => text(index)).join("");
const large = "a".repeat(60_000);
const braced = (name: string) => `\${${name}}`;

test("a small file cannot expand without limit", async (t) => {
  const cases: [string, object, RegExp][] = [
    ["aliases", compose(`x-a: &a ${large}, command: [${"*a,".repeat(300)}]`), /16000000 characters/],
    [
      "variables",
      { ...compose(`command: [${"$A,".repeat(300)}]`), ".env": `A=${large}` },
      /16000000 characters/,
    ],
    [
      ".env",
      { ...compose(""), ".env": `A=${large}\n${times(300, (n) => `B${n}=$A\n`)}` },
      /16000000 characters/,
    ],
    ["env_file", { ...compose(`env_file: [${"e,".repeat(300)}]`), e: `#${large}` }, /16000000 characters/],
    ["ports", compose('ports: ["1-500", "501-1000", "1001-1500"]'), /more than 1024 entries/],
    ["repeated ports", compose(`ports: [${"1-50,".repeat(2001)}]`), /100000 list entries/],
    ["mounts", compose(`volumes: [${times(2000, (n) => `./d${n}:/${n},`)}]`), /at most 256 mounts/],
    [
      "services",
      compose(
        "",
        times(1000, (n) => `  s${n}: {extends: a}\n`),
      ),
      /at most 1000 services/,
    ],
    [
      "extends",
      compose(
        `dns: [${"a,".repeat(2000)}]`,
        times(600, (n) => `  s${n}: {extends: a}\n`),
      ),
      /1000000 values/,
    ],
    [
      "include",
      {
        ...compose("", `include: [${times(20, (n) => `i${n},`)}]`),
        ...Object.fromEntries(Array.from({ length: 20 }, (_, n) => [`i${n}`, `x-a: ${large}`])),
      },
      /together exceed 1 MiB/,
    ],
    ["block depth", compose("", `x-a:\n${"- ".repeat(100_000)}a`), /line 4: .*64 levels/],
    ["flow depth", compose("", `x-a: ${"[".repeat(100_000)}`), /64 levels/],
    [
      "alias depth",
      compose("", `x-a: &a0 a\n${times(70, (n) => `x-${n}: &a${n + 1} [*a${n}]\n`)}`),
      /64 levels/,
    ],
    [
      "sites",
      compose(
        `labels: {caddy: ${times(50, (n) => `a${n}.test `)}, ${times(50, (n) => `caddy.redir_${n}: a,`)}}`,
      ),
      /2000 routes in labels/,
    ],
    ["unit lines", quadlet("User=a\n".repeat(5000)), /4096 settings/],
    [
      "unit variables",
      quadlet(`Exec=${"$A ".repeat(500)}\n[Service]\nEnvironment="A=${"a ".repeat(500)}"`),
      /100000 list entries/,
    ],
  ];
  for (const [name, files, message] of cases) t.match((await read(t, files)).said, message, name);
});

test("Quadlet variables are expanded as by systemd", async (t) => {
  const service = `\n[Service]\nEnvironment="A=-p 'b c'" E= U=me "F=--init --tty"`;
  const cases: [string, object][] = [
    ["Exec=x $A $E", { command: ["x", "-p", "b c"] }],
    [`Exec=x ${braced("A")} ${braced("E")}`, { command: ["x", "-p 'b c'", ""] }],
    ['Exec=x $$A "echo $A" a$A', { command: ["x", "$A", "echo $A", "a$A"] }],
    [
      `Environment=X=${braced("A")} Y=$A`,
      {
        environment: [
          { name: "X", value: "-p 'b c'" },
          { name: "Y", value: "$A" },
        ],
      },
    ],
    ["Exec=x $UNSET y\nPodmanArgs=$UNSET", { command: ["x", "y"] }],
    ["Exec=$UNSET", {}],
    ["User=$U\nPodmanArgs=$F", { user: "me", init: true, tty: true }],
  ];
  for (const [lines, expected] of cases) {
    const [{ container }] = (await read(t, quadlet(lines + service))).specs;
    t.strictSame(container, { ...container, ...expected }, lines);
  }
  t.match(
    (await read(t, quadlet(`Exec=x $A${service}\nEnvironment=`))).said,
    /^warning: .*\$A is not set.*write \$\$A/,
  );
});

test("errors do not quote passwords", async (t) => {
  for (const password of ["tulip-7431", `tulip-${"7".repeat(99)}`, 'tulip-"7\\4'])
    for (const keys of [
      'environment: ["A: $DB_PASSWORD"]',
      'ports: ["$DB_PASSWORD"]',
      'user: "a b$DB_PASSWORD"',
      'environment: ["A: tulip"]',
      'secrets: ["$DB_PASSWORD"]',
    ]) {
      const { specs, said } = await read(t, { ...compose(keys), ".env": `DB_PASSWORD=${password}` });
      t.notOk(specs || said.includes("tulip"), said);
    }
});
