/** Unit, Quadlet and Compose files: what they translate to, and how they are rejected. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { deployKeys } from "../../../../../src/apps/spec/formats/deploy-keys.ts";
import { ServiceFileError } from "../../../../../src/apps/spec/formats/problems.ts";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";
import { serviceCorpus } from "../../../../support/service-corpus.ts";

const root = mkdtempSync(join(tmpdir(), "argosy-formats-"));
process.once("exit", () => rmSync(root, { recursive: true }));

/** Deploys all files except those of variables. `error` has the directory removed. */
async function read(files: Record<string, string | Buffer>, environment = {}) {
  const directory = mkdtempSync(join(root, "case-"));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  const paths = Object.keys(files)
    .filter((name) => !name.endsWith(".env"))
    .map((name) => join(directory, name));
  try {
    return await readServiceFiles(paths, { environment });
  } catch (error) {
    if (!(error instanceof ServiceFileError)) throw error;
    return { error: error.message.replaceAll(`${directory}/`, "") };
  }
}

/** In each of these, the first added line is line 4. */
const unit = (lines: string) => ({ "web.service": `[Service]\nExecStart=/bin/web\n[X-Deploy]\n${lines}\n` });
const quadlet = (lines: string) => ({ "web.container": `\n[Container]\nImage=localhost/web\n${lines}\n` });
const compose = (lines: string) => ({
  "c.yaml": `services:\n  web:\n    image: localhost/web\n${lines.replace(/^/gm, "    ")}\n`,
});
const variables = (pairs: Record<string, string>) =>
  Object.entries(pairs).map(([name, value]) => ({ name, value }));

test("each key sets its field", async (t) => {
  const shell = (script: string) => ({ type: "exec", command: ["/bin/sh", "-c", script] });
  const cases: [files: Record<string, string>, spec: object][] = [
    [unit("Replicas=all\nNetwork=host\nSpread=zone"), { replicas: "all", network: "host", spread: "zone" }],
    [unit("Mode=job\nSchedule=daily UTC\nRetries=2"), { mode: "job", schedule: "daily UTC", retries: 2 }],
    [
      unit(
        "Health=http 80 /up\nHealthInterval=1min\nHealthTimeout=2\nHealthRetries=5\nHealthStartPeriod=1m30s",
      ),
      {
        health: {
          probe: { type: "http", port: 80, path: "/up" },
          intervalMs: 60_000,
          timeoutMs: 2000,
          retries: 5,
          startPeriodMs: 90_000,
        },
      },
    ],
    [unit("Health=exec test -e '/a b'"), { health: { probe: { command: ["test", "-e", "/a b"] } } }],
    [
      unit("Parallelism=2\nOrder=stop-first\nHealthyFor=500ms\nDeadline=1h\nOnFailure=pause"),
      {
        rollout: {
          parallelism: 2,
          order: "stop-first",
          healthyForMs: 500,
          deadlineMs: 3_600_000,
          onFailure: "pause",
        },
      },
    ],
    [unit("TrafficCheck=no\nRebalance=no"), { rollout: { trafficCheck: "off" }, rebalance: "off" }],
    [unit("TrafficCheck=yes\nRebalance=yes"), {}],
    [unit("Health=tcp 80\nHealthStartPeriod=60s"), { rollout: { keepsStartPeriod: true } }],
    [unit("DrainFor=0"), { rollout: { drainForMs: 0 } }],
    [
      unit("Publish=53/udp local"),
      { publish: [{ hostPort: 53, port: 53, protocol: "udp", localOnly: true }] },
    ],
    [
      compose("ports: [{published: 80, target: 81, mode: host}, {published: 82, target: 83, mode: ingress}]"),
      {
        publish: [
          { hostPort: 80, localOnly: true },
          { hostPort: 82, localOnly: undefined },
        ],
      },
    ],
    [unit("CPU=1.5\nMemory=1.5G"), { cpuMillis: 1500, memoryBytes: 1.5 * 2 ** 30 }],
    [unit("CPU=250m\nMemory=64MiB"), { cpuMillis: 250, memoryBytes: 2 ** 26 }],
    [
      unit("Publish=80\nPublish=53:5353/udp"),
      {
        publish: [
          { hostPort: 80, port: 80, protocol: "tcp" },
          { hostPort: 53, port: 5353, protocol: "udp" },
        ],
      },
    ],
    [
      unit("Volume=data:/var/data:ro\nSecret=a:b"),
      {
        volumes: [{ source: "data", target: "/var/data", readOnly: true }],
        secrets: [{ name: "a", target: "b" }],
      },
    ],
    [
      quadlet('Exec=date +%%F "$$A b"\nUser=1\nGroup=2'),
      { container: { command: ["date", "+%F", "$A b"], user: "1:2" } },
    ],
    [
      { ...quadlet("Environment=A=1\nEnvironmentFile=a.env"), "a.env": 'A=0\nB="2"\n' },
      { container: { environment: variables({ A: "1", B: '"2"' }) } },
    ],
    [
      quadlet("HealthCmd=curl -f localhost || exit 1"),
      { health: { probe: shell("curl -f localhost || exit 1") } },
    ],
    [quadlet('HealthCmd=["CMD", "true"]'), { health: { probe: { command: ["true"] } } }],
    [quadlet('HealthCmd="test -d /tmp || exit 1"'), { health: { probe: shell("test -d /tmp || exit 1") } }],
    [quadlet('HealthCmd="/bin/check" "a b"'), { health: { probe: shell('"/bin/check" "a b"') } }],
    [quadlet('User="1000"\nGroup="50"\nExec="a b"'), { container: { user: "1000:50", command: ["a b"] } }],
    [quadlet("Notify=true\nHealthCmd=true"), { health: { probe: shell("true") } }],
    [compose("user: a$NOBODY$constructor"), { container: { user: "a" } }],
    [
      { ...compose("env_file: a.env"), "a.env": "A= # remark" },
      { container: { environment: variables({ A: "" }) } },
    ],
    [quadlet("Notify=true"), { health: { probe: { type: "notify" } } }],
    [
      compose(`command: a 'b\\c' "d \\" e" f\\ g ''`),
      { container: { command: ["a", "b\\c", 'd " e', "f g", ""] } },
    ],
    [
      compose("environment: {A: 1.10, B: no, C: 0x10, D: ''}"),
      { container: { environment: variables({ A: "1.1", B: "no", C: "16", D: "" }) } },
    ],
    [compose("ports: [22:22]"), { publish: [{ hostPort: 22, port: 22, protocol: "tcp" }] }],
    [
      compose("restart: on-failure"),
      { unit: [{ section: "Service", name: "Restart", value: "on-failure" }] },
    ],
    [compose("healthcheck: {test: [CMD, a], disable: true}"), { health: null }],
    [
      compose("deploy: {mode: global, update_config: {parallelism: 0}}"),
      { replicas: "all", rollout: { parallelism: 1000 } },
    ],
    [
      compose("x-argosy: {Health: tcp 80, Secret: [a, b]}"),
      {
        health: { probe: { port: 80 } },
        secrets: [
          { name: "a", target: "a" },
          { name: "b", target: "b" },
        ],
      },
    ],
  ];
  for (const [files, spec] of cases) {
    const { specs, error } = await read(files);
    t.hasStrict(specs?.[0] ?? error, spec, JSON.stringify(files));
  }
});

test("Compose qualifies short image names", async (t) => {
  const images = {
    "nginx:1": "docker.io/library/nginx:1",
    "a/b": "docker.io/a/b",
    "a.io/b": "a.io/b",
    "a:5000/b": "a:5000/b",
  };
  for (const [image, full] of Object.entries(images))
    t.equal((await read({ "c.yml": `services: {web: {image: "${image}"}}` })).specs[0].container.image, full);
});

test("a dependency on a unit of the same deploy orders the rollouts", async (t) => {
  const { specs } = await read({
    ...quadlet("[Unit]\nRequires=db.service\nAfter=db.container network.target"),
    "db.container": "[Container]\nImage=localhost/db",
  });
  t.strictSame(specs[0].dependsOn, ["db"]);
  t.strictSame(specs[0].unit, [{ section: "Unit", name: "After", value: "network.target" }]);
});

test("Compose interpolates variables from the environment, then .env", async (t) => {
  const values = {
    "$SHELL_ONLY/$BOTH": "shell/shell",
    "#{FILE}x": "file x",
    "#{EMPTY:-a}#{EMPTY-b}#{UNSET-c}": "ac",
    "#{UNSET:-#{UNSET:-#{BOTH}}}": "shell",
    "#{BOTH:+a}#{EMPTY:+b}#{EMPTY+c}#{BOTH:-$UNSET}": "acshell",
    "$$BOTH costs 5$": "$BOTH costs 5$",
    "$DERIVED|$LITERAL|$LINES": "shell!|$BOTH # kept|a\nb\nc$",
  };
  const dotEnv = `BOTH=file\nexport FILE="file " # comment\nEMPTY=\nDERIVED=$BOTH! # comment\nLITERAL='$BOTH # kept'\nLINES="a\\nb\nc\\$"`;
  const command = JSON.stringify(Object.keys(values)).replaceAll("#{", "${");
  const files = { ...compose(`command: ${command}\nenvironment: [BOTH, UNSET]`), ".env": dotEnv };
  const { container } = (await read(files, { SHELL_ONLY: "shell", BOTH: "shell" })).specs[0];
  t.strictSame(container.command, Object.values(values));
  t.strictSame(container.environment, variables({ BOTH: "shell" }));
});

test("an error names the file, the line and the key", async (t) => {
  const bomb = Array.from({ length: 9 }, (_, n) => `x-${n + 1}: &a${n + 1} [${`*a${n}, `.repeat(9)}]`).join(
    "\n",
  );
  const doubling = Array.from({ length: 40 }, (_, n) => `A${n + 1}=$A${n}$A${n}`).join("\n");
  const cases: [files: Record<string, string | Buffer>, error: string | RegExp][] = [
    [
      unit("Replica=3"),
      "web.service, line 4: Replica= is not supported in [X-Deploy]; did you mean Replicas?",
    ],
    [
      unit("[Service]\nReplicas=3"),
      "line 5: Replicas= is not supported in [Service]; it belongs in [X-Deploy]",
    ],
    [unit("[Service]\nRestrat=no"), "line 5: Restrat= is not supported in [Service]; did you mean Restart?"],
    [
      unit("[X-deploy]\nReplicas=3"),
      "line 4: the section [X-deploy] is not supported; did you mean X-Deploy?",
    ],
    [unit("[Container]\nImage=a"), "name the file NAME.container"],
    [unit("constructor=1"), "line 4: constructor= is not supported"],
    [unit("[X-Replica]\nService=db"), /line 5: .* reserved/],
    [unit("[X-Fleet]\nGlobal=true"), /line 5: .* use Replicas=all/],
    [unit("[X-Fleet]\nMachineMetadata=ssd"), "line 5: MachineMetadata: expected KEY=VALUE"],
    [unit("[Service"), "line 4: write the section header"],
    [unit("Replicas 3"), "line 4: missing '='"],
    [unit("Replicas=10000"), "line 4: service web: Replicas= must be a number from 0 to 1000"],
    [unit("Replicas=2\nReplicas=3"), "line 5: Replicas: conflicts with Replicas= in line 4"],
    [unit("Replicas=3 # three"), "line 4: the comment would be part of Replicas="],
    [unit("Replicas=\u00a03"), "line 4: the line contains a no-break space"],
    [unit("Replicas=3\u200b"), "line 4: the line contains the invisible character U+200B"],
    [unit("Health=http /up"), "line 4: Health: expected http PORT PATH"],
    [unit("Health=tcp 70000"), "line 4: service web: Health= (port) must be"],
    [unit("HealthInterval=1s"), "line 4: HealthInterval= needs a health check"],
    [unit("Memory=256"), "line 4: service web: Memory= must be from 4M"],
    [unit("Publish=80 443"), "line 4: Publish: expected [HOSTPORT:]PORT[/udp] [local], one port per line"],
    [unit("DrainFor=2h"), "line 4: service web: DrainFor= must be from 0"],
    [unit("Secret=a b"), "one secret per line"],
    [{ "web.service": "" }, "web.service: service web: ExecStart= is missing"],
    [
      { "web.service": Buffer.from("[Unit]\nDescription=caf\xe9", "latin1") },
      "line 2: the line is not valid UTF-8",
    ],
    [{ "web.service": "#".repeat(300_000) }, "larger than the limit"],
    [{ "Web.service": unit("")["web.service"] }, /^Web.service: .*lowercase/],
    [{ "web.timer": "" }, "web.timer: unknown format"],
    [
      quadlet("HealthCmd=true\n[X-Deploy]\nHealth=tcp 80"),
      "line 4: HealthCmd: conflicts with Health= in line 6",
    ],
    [quadlet("EnvironmentFile=none.env"), "line 4: EnvironmentFile: none.env does not exist"],
    [quadlet("Environment==b"), "line 4: Environment: expected NAME=VALUE"],
    [
      compose("enviroment: {}"),
      "c.yaml, line 4: services.web.enviroment is not supported; did you mean environment?",
    ],
    [compose("image: b"), "line 4: the key image appears twice"],
    [
      compose("deploy:\n  replicas: 10000"),
      "line 5: service web: services.web.deploy.replicas must be a number",
    ],
    [compose("ports: 80:80"), "line 4: services.web.ports: expected a list"],
    [compose("volumes: [data:/data]"), "data is not declared"],
    [compose("secrets: [key]"), "key is not declared"],
    [compose("depends_on: [web]"), "line 4: service web: dependency cycle"],
    [compose("healthcheck: {test: [curl, localhost]}"), "expected CMD or CMD-SHELL or NONE"],
    [compose("deploy: {placement: {constraints: [node.colour == red]}}"), "expected node.id, node.hostname"],
    [compose(`command: echo "a`), "a quote is not closed"],
    [compose("user: #{A:?ask ops}".replace("#", "$")), "the variable A is required: ask ops"],
    [compose("user: !other a"), "line 4: invalid YAML"],
    [compose("user: *none"), "line 4: the alias *none has no anchor"],
    [compose("x-a: &a [*a]"), "line 4: the alias *a has no anchor"],
    [compose(`x-0: &a0 [a]\n${bomb}`), "more than 100000 values once its aliases are expanded"],
    [compose(`x-a: ${"[".repeat(100)}${"]".repeat(100)}`), "more than 64 levels"],
    [{ ...compose(""), ".env": `A0=a\n${doubling}` }, /^.env, line 18: A17: the value is too long/],
    [
      { ...compose("env_file: a.env"), "a.env": 'A=1\nB="secret\n' },
      /^a.env, line 2: expected NAME=VALUE(?!.*secret)/,
    ],
    [{ "c.yaml": "services:\n\tweb: {}" }, "line 2: invalid YAML: Tabs"],
    [
      { "c.yaml": "services: {a: {image: a}}\n---\nservices: {}" },
      "line 2: a Compose file must be one YAML document",
    ],
    [{ "c.yaml": "services: {a: {}}" }, "services.a: image is missing"],
    [{ "c.yaml": "" }, "needs the top-level key services"],
    [{ ...unit(""), ...compose("") }, "c.yaml, line 2: service web: it is defined twice"],
  ];
  for (const [files, error] of cases) t.match((await read(files)).error, error, `${error}`);
});

test("a directory named .env is not a file of variables", async (t) => {
  const directory = t.testdir({ ...compose(""), ".env": {} });
  t.equal((await readServiceFiles([join(directory, "c.yaml")], { environment: {} })).specs.length, 1);
});

test("a server's error gets the position of its field", async (t) => {
  const { locate } = await read(unit("Replicas=2\nSecret=a\nSecret=b"));
  t.match(locate("no secret", { service: "web", field: "secrets.1" }), /web.service, line 6: no secret$/);
  t.match(locate("no secret", { service: "web", field: "secrets" }), /web.service, line 5: no secret$/);
  t.match(locate("no overlay", { service: "web", field: "network" }), /web.service: no overlay$/);
});

test("encodings and line ends do not change the result", async (t) => {
  const forms = {
    crlf: (text: string) => text.replaceAll("\n", "\r\n"),
    bom: (text: string) => `\ufeff${text}`,
    utf16: (text: string) => Buffer.from(`\ufeff${text}`, "utf16le"),
    latin1Comment: (text: string) => Buffer.from(`# caf\xe9\n${text}`, "latin1"),
  };
  for (const files of [unit("Health=exec a \\\n b"), quadlet("Exec=a b"), compose("command: >\n  a\n  b")]) {
    const [[name, text]] = Object.entries(files);
    const { specs } = await read(files);
    t.equal(specs.length, 1);
    for (const [form, convert] of Object.entries(forms))
      t.strictSame((await read({ [name]: convert(text) })).specs, specs, `${name}, ${form}`);
  }
});

test("each file of the corpus translates, or one error names everything that is unsupported", async (t) => {
  t.ok(serviceCorpus.length >= 18);
  for (const { name, file, deploys, words } of serviceCorpus) {
    const result = await readServiceFiles([file], { environment: {} }).catch((error) => error);
    if (deploys)
      t.strictSame(
        result.specs?.map((spec) => spec.name),
        words,
        name,
      );
    else
      t.strictSame(
        words.filter((word) => !result.message.includes(word)),
        [],
        name,
      );
  }
});

test("one error names the problems of all files", async (t) => {
  const files = serviceCorpus.filter(({ deploys }) => !deploys).map(({ file }) => file);
  const { message } = await readServiceFiles(files, { environment: {} }).catch((error) => error);
  t.strictSame(
    files.filter((file) => !message.includes(`${file}, line `)),
    [],
  );
});

test("the reference page lists exactly the keys that are supported", async (t) => {
  const page = readFileSync(
    new URL("../../../../../docs/reference/service-files.md", import.meta.url),
    "utf8",
  );
  const listed = (heading: string): string[] => {
    const section = page.split(/^## /m).find((each) => each.startsWith(heading)) ?? "";
    const cells = [...section.matchAll(/^\| (`[^|]*) \|/gm)].map(([, cell]) => cell);
    return cells.flatMap((cell) => cell.match(/\w+(?==`)/g) ?? []).sort();
  };
  t.strictSame(listed("[X-Deploy]"), Object.keys(deployKeys).sort());
});
