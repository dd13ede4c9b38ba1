import { spawnSync } from "node:child_process";
import { chmodSync, closeSync, openSync, readFileSync } from "node:fs";
import { test } from "tap";
import {
  containerFiles,
  environmentFileText,
} from "../../../../../src/apps/replicas/driver/core/private-files.ts";
import { renderUnit } from "../../../../../src/apps/replicas/driver/core/render.ts";
import {
  clusterResolver,
  nameserversOf,
  reachableResolver,
} from "../../../../../src/apps/replicas/driver/core/resolver.ts";
import { runFilesOf } from "../../../../../src/apps/replicas/driver/core/unit.ts";
import { environmentOf } from "../../../../../src/apps/replicas/driver/host/process-settings.ts";
import { parseUnitFile } from "../../../../../src/units/core/unit-file.ts";
import { parseEnvironmentFile } from "../../../../../src/units/supervisor/core/directives/environment-file.ts";
import { loadUnit } from "../../../../../src/units/supervisor/core/directives/load-unit.ts";
import { argvOf } from "../../../../../src/units/supervisor/core/directives/variables.ts";
import { readSpecifierHost } from "../../../../../src/units/supervisor/host/specifier-host.ts";
import { container, settings } from "./sample.ts";

const name = "web@1.service";
const specifiers = await readSpecifierHost("/units");

function unitOf(text: string, changes: object) {
  return {
    name,
    options: parseUnitFile(text),
    settings: { ...settings, ...changes },
    files: runFilesOf("/run/r", name),
  };
}

function render(text: string, changes: object, host: object = {}) {
  return renderUnit(unitOf(text, changes), {
    driver: "systemd",
    hasDns: false,
    resolverServices: [],
    disablesCgroups: false,
    controllers: ["cpu", "memory"],
    ...host,
  });
}

/** The unit as a service manager reads it. */
function load(text: string) {
  const { body, complaints } = loadUnit(name, text, specifiers);
  return { ...body.service, complaints };
}

const program = "[Service]\nExecStart=/bin/web %d/key\n";

test("restart policy", async (t) => {
  t.equal(load(render(program, {})).restart, "always");
  t.equal(load(render(`${program}Restart=no\n`, {})).restart, "no");
  t.match(load(render(`${program}Restart=always\n`, { mode: "job" })), {
    restart: "no",
    remainAfterExit: true,
  });
  t.notMatch(render(`${program}[X-Fleet]\nLost=stop\n[X-Replica]\nService=web\n`, {}), /X-/);
});

test("a program's limits, network, volumes and secrets", async (t) => {
  const changes = {
    cpuMillis: 250,
    memoryBytes: 1024,
    network: "overlay",
    secrets: [{ name: "db", target: "key", version: 1 }],
  };
  const volumes = [{ source: "data", target: '/a "b"%', readOnly: false }];
  const lines = render(program, { ...changes, volumes }, { resolverServices: ["/run/nscd"] }).split("\n");
  for (const line of [
    "CPUQuota=25%",
    "MemoryMax=1024",
    `NetworkNamespacePath=/run/r/${name}/netns`,
    'BindPaths="/var/lib/argosy-volumes/web/data":"/a \\"b\\"%%"',
    `BindReadOnlyPaths="-/run/r/${name}/resolver/resolv.conf":/etc/resolv.conf`,
    `BindReadOnlyPaths="-/run/r/${name}/resolver":/run/nscd`,
    `LoadCredential=key:/run/r/${name}/secrets/key`,
  ])
    t.ok(lines.includes(line), line);

  const embedded = load(render(program, changes, { driver: "embedded" }));
  t.same(embedded.complaints, []);
  t.equal(embedded.exec.resolvConfPath, `/run/r/${name}/resolver/resolv.conf`);
  t.same(embedded.commands.start[0].words, ["/bin/web", `/run/r/${name}/secrets/key`]);
  t.same(embedded.exec.environment, [{ name: "CREDENTIALS_DIRECTORY", value: `/run/r/${name}/secrets` }]);
});

test("a container's arguments and environment stay text", async (t) => {
  const texts = [
    "",
    ";",
    "%n",
    "$A",
    `\${A}`,
    "$$",
    "a\nExecStartPre=/bin/x",
    `"'`,
    "\\",
    "\\x41",
    " ä😀\ufffe ",
  ];
  const environment = texts.map((value, index) => ({ name: `V${index}`, value }));
  const labels = texts.map((value) => `l=${value}`);
  const changes = { container: { ...container, entrypoint: texts, command: texts, environment, labels } };
  t.equal(render("", changes), render("", { container }), "the unit has none of them");
  const unit = unitOf("", changes);
  const { texts: files, podmanSecrets } = containerFiles(unit, changes.container, "localhost/box");
  const script = files.get(unit.files.script);
  const { stdout } = spawnSync("sh", ["-c", script, "sh", "printf", "%s\\0"], { encoding: "utf8" });
  const argv = stdout.split("\0").slice(0, -1);
  t.same(argv.slice(argv.indexOf("--")), ["--", "localhost/box", ...texts]);
  const valuesOf = (flag: string) =>
    argv.filter((word) => word.startsWith(flag)).map((word) => word.slice(flag.length));
  t.same(JSON.parse(valuesOf("--entrypoint=")[0]), texts);
  const linesOf = (flag: string) => files.get(valuesOf(flag)[0]).split("\n").slice(0, -1);
  const secrets = valuesOf("--secret=").map((each) => {
    const [secret, variable] = each.split(",type=env,target=");
    return `${variable}=${files.get(podmanSecrets.get(secret))}`;
  });
  t.same(
    [...linesOf("--env-file="), ...secrets].sort(),
    environment.map(({ name, value }) => `${name}=${value}`).sort(),
  );
  t.same([...linesOf("--label-file="), ...valuesOf("--label=")].sort(), labels.toSorted());
  const injecting = { ...container, environment: [{ name: "A,source=other", value: "a\nb" }] };
  t.throws(() => containerFiles(unit, injecting, "localhost/box"), /cannot contain a comma/);
});

test("Environment= lines go to a file, which the user's own files override", async (t) => {
  const lines = String.raw`Environment=A=%n "B=$x \"\\\n%%" C=1
EnvironmentFile=/ignored
EnvironmentFile=
EnvironmentFile=/own
Environment=C=2
`;
  const { exec } = load(render(program + lines, {}));
  t.same(exec.environment, []);
  t.same(
    exec.environmentFiles.map(({ path }) => path),
    [`/run/r/${name}/unit.env`, "/own"],
  );
  const text = environmentFileText(await environmentOf(unitOf(program + lines, {}), "systemd"));
  t.same(Object.fromEntries(parseEnvironmentFile(text).map(({ name, value }) => [name, value])), {
    A: name,
    B: '$x "\\\n%',
    C: "2",
  });
});

test("resolv.conf loses its loopback servers", async (t) => {
  const stub = "nameserver 127.0.0.53\nsearch lan\n";
  t.same(nameserversOf(`${stub}#nameserver 10.0.0.1\n nameserver ::1 # local`), ["127.0.0.53", "::1"]);
  t.equal(reachableResolver([stub, "", "nameserver 10.0.0.1\n"]), "nameserver 10.0.0.1\n");
  t.equal(
    reachableResolver([`${stub}nameserver 10.0.0.2\n`, "nameserver 10.0.0.1\n"]),
    "\nsearch lan\nnameserver 10.0.0.2\n",
  );
});

test("a replica's resolv.conf keeps the host's search domains and options", async (t) => {
  const host = "domain old\nnameserver 127.0.0.53\nsearch lan .\noptions edns0 rotate timeout:9\n";
  t.same(clusterResolver(["10.1.1.1"], host).split("\n"), [
    "nameserver 10.1.1.1",
    "nameserver 10.1.1.1",
    "search argosy.internal lan",
    "options timeout:20 timeout:2 attempts:10 edns0",
    "",
  ]);
});

test("a container's volumes and host name", async (t) => {
  const volumes = [{ source: "data", target: "/data", readOnly: false, owner: "db" }];
  const facts = { instance: 2, imageVolumes: [{ source: "/v/0", target: "/cache" }] };
  const flagsOf = (network: string) =>
    argvOf(load(render("", { container, volumes, network }, facts)).commands.start[0], new Map()).filter(
      (word) => /^--(hostname|image-volume|volume=\/v)/.test(word),
    );
  const mounts = ["--volume=/var/lib/argosy-volumes/db/data:/data:rw,z", "--volume=/v/0:/cache:rw,z"];
  t.same(flagsOf("overlay"), ["--image-volume=ignore", "--hostname=web-2", ...mounts]);
  t.same(flagsOf("host"), ["--image-volume=ignore", ...mounts]);
});

test("a container's limits are on its own cgroup where that is possible", async (t) => {
  const limitsOf = (text: string, changes: object, host: object = {}) =>
    render(text, { container, runtime: 2, cpuMillis: 500, memoryBytes: 2 ** 25, ...changes }, host)
      .match(/(--memory|--cpus|Memory|CPUQuota)\S+/g)
      .join(" ");
  t.equal(limitsOf("", {}), "MemorySwapMax=0 --cpus=0.5 --memory=33554432 --memory-swap=33554432");
  t.match(limitsOf("[Service]\nMemorySwapMax=1G\n", {}), /MemorySwapMax=1G .* --memory-swap=-1$/);
  const onUnit = "MemorySwapMax=0 CPUQuota=50% MemoryMax=83886080";
  t.equal(limitsOf("", { runtime: undefined }), onUnit);
  for (const host of [{ controllers: [] }, { disablesCgroups: true }, { driver: "embedded" }])
    t.equal(limitsOf("", {}, host), onUnit);
});

test("the start timeout is ours, unless the file has one", async (t) => {
  const timeoutOf = (text: string, changes: object) =>
    render(program + text, changes)
      .match(/(?<=TimeoutStartSec=).*/g)
      .at(-1);
  t.equal(timeoutOf("", { deadlineMs: 600_000 }), "600000ms");
  t.equal(timeoutOf("", { mode: "job" }), "infinity");
  t.equal(timeoutOf("TimeoutStartSec=7\n", {}), "7");
  t.notMatch(render("", { container }), /podman rm .*--time/, "podman 3.4 has no rm --time");
});

test("podman's systemd mode and proxy variables are off, except for a version of an earlier release", async (t) => {
  t.match(render("", { container, runtime: 2 }), /--systemd=false.* --http-proxy=false/);
  t.notMatch(render("", { container }), /--systemd|--http-proxy/);
});

test("podman stays in the foreground only where it is needed", async (t) => {
  const detaches = (changes: object, host: object = {}) =>
    render("", { container, ...changes }, { passesOutput: true, ...host }).includes("--detach");
  t.ok(detaches({}));
  for (const host of [{ passesOutput: false }, { driver: "embedded" }]) t.notOk(detaches({}, host));
  t.notOk(detaches({ mode: "job" }));
  for (const option of ["tty", "stdinOpen"])
    t.notOk(detaches({ container: { ...container, [option]: true } }));
});

test("a detached container's late output and status are the unit's, and it is removed once", async (t) => {
  const podman = `#!/bin/sh
echo $1 >>calls
case $1 in
  run) [ -z "$FAIL" ] || exit 127; (while kill -0 $$ 2>/dev/null; do :; done; echo last >/dev/stderr) & ;;
  wait) echo 7 ;;
  rm) echo name ;;
esac`;
  const cwd = t.testdir({ podman, [name]: { "run.sh": 'exec "$@"' } });
  chmodSync(`${cwd}/podman`, 0o755);
  const { commands } = load(render("", { container }, { passesOutput: true }));
  const run = ([command], variables: object = {}, stdout: "pipe" | number = "pipe") => {
    const [program, ...words] = argvOf(command, new Map()).map((word) => word.replace("/run/r", cwd));
    const env = { PATH: `${cwd}:/usr/bin:/bin`, ...variables };
    return spawnSync(program, words, { cwd, env, encoding: "utf8", stdio: ["ignore", stdout, "pipe"] });
  };
  t.match(run(commands.start), { status: 7, stdout: "last\n" });
  run(commands.stop);
  run(commands.stopPost);
  t.equal(run(commands.start, { FAIL: "1" }).status, 127);
  run(commands.stop, { EXIT_CODE: "killed" });
  t.equal(readFileSync(`${cwd}/calls`, "utf8"), "run\nwait\nrm\nrun\n");
  run(commands.stopPost);
  t.match(readFileSync(`${cwd}/calls`, "utf8"), /run\nrm\n$/);
  const brokenJournal = openSync("/dev/full", "w");
  t.teardown(() => closeSync(brokenJournal));
  t.equal(run(commands.start, {}, brokenJournal).status, 7);
  t.match(readFileSync(`${cwd}/calls`, "utf8"), /run\nstop\nwait\n$/, "a lost log stops it gracefully");
});

test("a job does not end before journald has read its rate limit", async (t) => {
  const job = { mode: "job", runtime: 2 };
  t.match(render(program, job), /^ExecStopPost=.*journalctl --sync$/m);
  t.notMatch(render(program, job, { driver: "embedded" }), /journalctl/);
});

/** The commands of a container on the overlay. */
function commandsOf(options: object, changes: object = {}, host: object = {}) {
  const { commands } = load(
    render("", { network: "overlay", container: { ...container, ...options }, ...changes }, host),
  );
  const [start, ...before] = [...commands.start, ...commands.startPre].map((command) =>
    argvOf(command, new Map()),
  );
  return { start, before };
}

const directory = `/run/r/${name}`;

test("the words that each container option adds", async (t) => {
  const cases: [options: object, added: string[], changes?: object][] = [
    [{ capAdd: ["KILL"], capDrop: ["ALL", "KILL"] }, ["--cap-drop=ALL", "--cap-add=KILL"]],
    [{ privileged: false, oomScore: 0 }, ["--privileged=false", "--oom-score-adj=0"]],
    [{ sysctls: ["net.a=1 2"], tmpfs: ["/t:size=5%"] }, ["--sysctl=net.a=1 2", "--tmpfs=/t:size=5%"]],
    [{ hostName: "db", shmBytes: 5 }, ["--shm-size=5", "--hostname=db"]],
    [{ hostName: "db", shmBytes: 5, hostNamespaces: ["ipc", "uts"] }, ["--ipc=host", "--uts=host"]],
    [{ extraHosts: ["a=::1"] }, []],
    [
      { extraHosts: ["a=::1", "b=host-gateway"] },
      ["--add-host=a:::1", "--add-host=b:127.0.0.1"],
      { network: "host" },
    ],
    [
      { dnsSearch: ["a"] },
      [`--volume=${directory}/etc/resolv.conf:/etc/resolv.conf:rw,z`],
      { network: "host" },
    ],
  ];
  for (const [options, added, changes] of cases) {
    const plain = commandsOf({}, changes).start;
    t.same(
      commandsOf(options, changes).start.filter((word) => !plain.includes(word)),
      added,
    );
  }
});

test("a process limit goes to podman only if the host has the controller", async (t) => {
  const changes = { container: { ...container, pidsLimit: 50, cpuShares: 512, cpuSet: "0-1" } };
  t.match(render("", changes), /--pids-limit=0 .*TasksMax=82\nCPUWeight=50\nAllowedCPUs=0-1\n/s);
  t.match(render("", changes, { controllers: ["pids"] }), /--pids-limit=50 (?!.*TasksMax)/s);
  t.match(
    render("", { container }, { controllers: ["pids"] }),
    "--pids-limit=4194304 ",
    "runc 1.4 reads 0 as 1",
  );
});

test("podman gets the runtime that the host has chosen", async (t) => {
  t.match(render("", { container }, { runtimePath: "/data/crun" }), "podman --runtime=/data/crun run ");
});

test("the unit mounts a tmpfs whose options podman rejects", async (t) => {
  const { start, before } = commandsOf({ tmpfs: ["/a", "/b:uid=70,notmpcopyup,noexec"] });
  t.same(
    before.map((words) => words.slice(3)),
    [[`${directory}/tmpfs-0`, "nosuid,nodev,uid=70,noexec"]],
  );
  t.same(
    start.filter((word) => word.includes("tmpfs")),
    ["--tmpfs=/a", `--volume=${directory}/tmpfs-0:/b:rw,z`],
  );
});

test("a user namespace", async (t) => {
  const options = { userNamespace: "auto", sysctls: ["net.a=1", "kernel.b=2"] };
  const volumes = [
    { source: "a", target: "/a" },
    { source: "b", target: "/b", options: ["U"] },
    { source: "/c", target: "/c" },
  ];
  const { start, before } = commandsOf(options, { volumes });
  const enter = ["nsenter", `--net=${directory}/netns`];
  t.same(start.slice(0, 5), ["sh", `${directory}/run.sh`, ...enter, "podman"]);
  t.same(
    start.filter((word) => /--network|--sysctl|idmap/.test(word)),
    ["--network=host", "--sysctl=kernel.b=2", "--volume=/var/lib/argosy-volumes/web/a:/a:rw,z,idmap"],
  );
  t.same([...before[0].slice(0, 2), ...before[0].slice(6)], [...enter, "net.a=1"]);
  t.same(commandsOf(options, { network: "host" }).before, [], "the host's sysctls are never set");
});

test("a secret with its own path or variable is not in /run/secrets", async (t) => {
  const secrets = [
    { name: "a", target: "a", path: "/key" },
    { name: "b", target: "b", variable: "B" },
  ];
  t.same(
    commandsOf({}, { secrets }).start.filter((word) => word.includes("secrets")),
    [`--env-file=${directory}/secrets.env`, `--volume=${directory}/secrets.separate/a:/key:ro,z`],
  );
});
