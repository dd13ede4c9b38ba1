/** The volume commands against scripted responses, with the real tar. */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { type Test, test } from "tap";
import { program } from "../../support/program.ts";
import { type Reply, scripted } from "./scripted.ts";

const task = (phase: string, more = {}) => ({
  id: 7,
  kind: "move",
  phase,
  host: "h2",
  startedAt: 50,
  ...more,
});
const view = (more = {}) => ({
  ...{
    id: "db/data",
    name: "data",
    type: "named",
    slot: 1,
    services: ["db"],
    host: "h1",
    machineId: "m1",
    path: "/v",
  },
  ...{
    state: "in use",
    sizeBytes: 2 ** 30,
    lastBackupAt: null,
    problems: [],
    copies: [],
    task: null,
    ...more,
  },
});
const volume = (more = {}): Reply => [200, view(more)];
const copy = (id: number, keptAt: number) => ({ id, host: "h1", keptAt, cause: "move", sizeBytes: null });
const started: Reply = [200, { operation: 3, task: 7, volumes: ["db/data"], services: ["db"], host: "h2" }];
const operationView = (state: string, more = {}) => ({
  id: 3,
  kind: "move",
  subject: "db/data",
  state,
  problem: null,
  log: [],
  result: { task: null },
  cursor: 1,
  ...more,
});
const operation = (state: string, more = {}): Reply => [200, operationView(state, more)];
const service = (healthy: number, problem: string | null = null): Reply => [
  200,
  {
    services: [{ name: "db", mode: "service", version: 1, wanted: 1, healthy, replicas: [{ problem }] }],
    cursor: 1,
  },
];
const history = (deadlineMs: number): Reply[] => [
  [200, { versions: [{ version: 1, spec: { rollout: { deadlineMs, drainForMs: 0 } } }] }],
];

test("list and status", async (t) => {
  const lost = { state: "unavailable", problems: ["its host h1 is down"], copies: [copy(3, 0)] };
  const agent = await scripted(t, {
    "/volumes": [[200, { volumes: [view(lost)] }]],
    "/volumes/db": [volume(lost)],
  });
  t.match(
    (await agent("volume list")).out,
    /db\/data +db +h1 +unavailable +1 GiB +- +1\n\ndb\/data: its host h1 is down\n$/,
  );
  t.match(
    (await agent("volume status db")).out,
    /Last backup: none\nSlot: +1\nProblem: +its host h1 is down\n\nKEPT COPY.*\n3 +h1/,
  );
  t.strictSame(JSON.parse((await agent("volume list -o json")).out), [view(lost)]);
  t.match(await agent("volume status .."), { code: 2 });
});

test("a move is followed through a change of leader until the service is healthy", async (t) => {
  const agent = await scripted(t, {
    "/volumes/db/move": [started],
    "/operations/3": [
      operation("running", { step: "db/data: copying to h2", bytes: 2048 }),
      [503, { error: { message: "no leader" } }],
      operation("succeeded"),
    ],
    "/volumes/db/data": [volume({ task: task("done"), copies: [copy(1, 10), copy(2, 60)] })],
    "/rollouts": [service(0), service(1)],
    "/services/db/history": history(60_000),
  });
  t.strictSame((await agent("volume move db --to h2")).out.split("\n"), [
    "db/data: copying to h2, 2 KiB",
    "db/data: moved to h2",
    "db/data: the previous data is kept on h1; delete it with agent volume remove db/data --copy 2",
    "db: waiting for its replicas",
    "db: 1 of 1 replicas healthy",
    "",
  ]);
  t.match(JSON.parse((await agent("volume move db -o json")).out), { task: 7, results: [{ id: "db/data" }] });
  t.match(await agent("volume move db --detach"), { code: 0, out: "agent operation follow 3" });
});

test("a failed task and an unhealthy service each exit with 1", async (t) => {
  const agent = await scripted(t, {
    "/volumes/db/reset": [started],
    "/operations/3": [operation("failed", { problem: "h2 has no space left" }), operation("succeeded")],
    "/volumes/db/data": [volume({ task: task("done") })],
    "/rollouts": [service(0, "exited with 3")],
    "/services/db/history": history(1),
  });
  for (const err of ["failed: h2 has no space left", "healthy after 1ms: exited with 3"])
    t.match(await agent("volume restore db --empty"), { code: 1, err });
  t.match(await agent("volume restore --empty"), { code: 2 });
});

test("a restore fails if a promotion undoes it before the service is healthy", async (t) => {
  const promoted = (undoneTasks?: number[]): Reply =>
    volume({
      copies: [copy(1, 60), copy(2, 90)],
      standby: { lastFailover: { time: 90, from: "h1", to: "h3", undoneTasks } },
    });
  const restored = volume({ task: task("done"), standby: { lastFailover: null } });
  const agent = await scripted(t, {
    "/volumes/db/revert": [started],
    "/operations/3": [operation("succeeded")],
    "/volumes/db/data": [restored, promoted([7]), restored, promoted()],
    "/rollouts": [service(1)],
  });
  t.match(await agent("volume restore db --copy 1"), {
    code: 1,
    err: /promotion of h3 has undone this command.* agent volume restore db\/data --copy 2 when h1 is up/,
  });
  t.match(await agent("volume restore db --copy 1"), { code: 0 }, "the standby had the restored data");
});

test("remove deletes only after a confirmation with the full ID", async (t) => {
  const agent = await scripted(t, {
    "/volumes/db": [volume({ copies: [copy(3, 0)] })],
    "DELETE /volumes/db/data": [started],
    "/operations/3": [operation("succeeded")],
  });
  t.match(await agent("volume remove db"), {
    code: 2,
    err: "deletes the volume db/data on h1 (1 GiB), and its kept copy 3 on h1; to confirm, run agent volume remove db/data --confirm db/data",
  });
  t.match(await agent("volume remove db --copy 3"), {
    code: 2,
    err: "remove db/data --copy 3 --confirm db/data",
  });
  t.match(await agent("volume remove db --confirm db"), { code: 1, err: "nothing was changed" });
  t.match(await agent("volume remove db --copy 0 --confirm db/data"), { code: 2 });
  t.notMatch(agent.changes.join(), "confirm");
  t.match(await agent("volume remove db --confirm db/data"), { code: 0, out: "db/data: removed\n" });
  t.match(agent.changes.at(-1), "confirm=db/data");
});

/** A directory `in` with a hole, links, a mode and a megabyte of data. */
function sample(t: Test): string {
  const root = t.testdir({ in: { data: randomBytes(2 ** 20) } });
  const script = "truncate -s 1G hole; ln data hard; ln -s /etc/passwd link; chmod 640 data; chmod 750 .";
  execFileSync("sh", ["-c", script], { cwd: join(root, "in") });
  return root;
}

test("a directory survives import and export; a broken download leaves nothing", async (t) => {
  const root = sample(t);
  let archive: Buffer = Buffer.alloc(0);
  let isBroken = false;
  const agent = await scripted(t, {
    "/volumes/db/import": [started],
    "/volume-uploads/7": [
      async (request, response) => {
        archive = await buffer(request);
        response.writeHead(204).end();
      },
    ],
    "/operations/3": [
      (_, response) => response.end(JSON.stringify(operationView(archive.length ? "succeeded" : "running"))),
    ],
    "/volumes/db/data": [volume()],
    "/volumes/db/data/archive": [
      (_, response) => (isBroken ? response.write(archive, () => response.destroy()) : response.end(archive)),
    ],
    "/rollouts": [service(1)],
  });
  t.match(await agent(`volume import db ${root}/in`), { code: 0, out: "db/data: imported on h2" });
  t.match(await agent(`volume export db/data ${root}/out`), { code: 0, out: "db/data: exported" });
  const out = (name: string): string => join(root, "out", name);
  t.ok(readFileSync(out("data")).equals(readFileSync(join(root, "in/data"))));
  t.match(statSync(out("data")), { mode: 0o100640, nlink: 2 });
  t.match(statSync(out(".")), { mode: 0o40700 });
  t.match(statSync(out("hole")), { size: 2 ** 30, blocks: 0 });
  t.equal(readlinkSync(out("link")), "/etc/passwd");
  t.match(await agent(`volume export db/data ${root}/out`), { code: 1, err: "is not empty" });
  t.match(await agent(`volume export db/data ${root}/no/a.tar`), { code: 1, err: "(ENOENT)" });

  const rootOf = (): string =>
    `${execFileSync("tar", ["-tv", "--ignore-zeros", "--no-recursion", "./"], { input: archive })}`;
  const importOut = async (): Promise<void> => {
    archive = Buffer.alloc(0);
    t.match(await agent(`volume import db ${root}/out`), { code: 0 });
    t.notOk(archive.includes("user.argosy"));
  };
  await importOut();
  t.match(rootOf(), /^drwxr-x--- .*\n$/, "an import restores the mode of the root");
  chmodSync(out("."), 0o711);
  await importOut();
  t.match(rootOf(), /^drwx--x--x /, "unless the user has changed it");

  const sent = archive;
  t.match(await agent(`volume export db/data ${root}/a.tgz --stop`), { code: 0, out: "replicas healthy" });
  archive = Buffer.alloc(0);
  t.match(await agent(`volume import db ${root}/a.tgz`), { code: 0 });
  t.ok(archive.equals(sent), "compression is undone");

  const child = spawn(program[0], [
    ...program.slice(1),
    "volume",
    "export",
    "db/data",
    "-",
    "--endpoint",
    agent.endpoint,
  ]);
  child.stdout.once("data", () => child.stdout.destroy());
  const [err, [code]] = await Promise.all([text(child.stderr), once(child, "exit")]);
  t.match(
    { code, err },
    { code: 1, err: "cannot write the archive to standard output" },
    "a closed pipe is a failure",
  );

  isBroken = true;
  for (const name of ["b", "b.tar", "b.tar.gz"])
    t.match(await agent(`volume export db/data ${root}/${name}`), {
      code: 1,
      err: "the export of db/data broke off",
    });
  t.strictSame(readdirSync(root), ["a.tgz", "in", "out"]);
});

test("an export is closed to other users, whatever its target and the archive's root", async (t) => {
  const root = t.testdir({ in: { tool: "" } });
  const script = "chmod 4755 tool; chmod 777 .; tar -c --format=posix --owner=1000 --no-recursion . ./tool .";
  const archive = execFileSync("sh", ["-c", script], { cwd: join(root, "in") });
  const agent = await scripted(t, {
    "/volumes/db/data": [(_, response) => response.end(JSON.stringify(view()))],
    "/volumes/db/data/archive": [(_, response) => response.end(archive)],
  });
  mkdirSync(join(root, "existing"), 0o755);
  closeSync(openSync(join(root, "existing.tar"), "w", 0o644));
  const names = ["new", "existing", "new.tgz", "existing.tar"];
  for (const name of names) t.match(await agent(`volume export db/data ${root}/${name}`), { code: 0 });
  const words = [...program, "volume", "export", "db/data", "-", "--endpoint", agent.endpoint];
  const shell = spawn("sh", ["-c", 'umask 022; "$@" >"$0"', join(root, "redirected"), ...words]);
  t.strictSame(await once(shell, "exit"), [0, null]);
  for (const name of [...names, "redirected"]) {
    const { uid, mode } = statSync(join(root, name));
    t.strictSame([uid, mode & 0o077], [process.geteuid!(), 0], name);
  }
  t.equal(statSync(join(root, "new/tool")).mode, 0o104755);
});

test("a failed import names its cause, and never completes its upload", async (t) => {
  const root = t.testdir({ "bad.tgz": "not gzip", "big.tar": randomBytes(2 ** 24) });
  let state = operationView("running");
  const agent = await scripted(t, {
    "/volumes/db/import": [started],
    "/operations/3": [(_, response) => response.end(JSON.stringify(state))],
    "/volume-uploads/7": [
      (request) => {
        state = operationView("failed", { kind: "import", problem: "h2 has no space left" });
        request.on("end", () => t.fail("the upload is complete")).once("data", () => request.destroy());
      },
    ],
  });
  t.match(await agent(`volume import db ${root}/none`), { code: 1, err: "(ENOENT)" });
  t.strictSame(agent.changes, []);
  t.match(await agent(`volume import db ${root}/bad.tgz`), {
    code: 1,
    err: "bad.tgz: incorrect header check",
  });
  t.match(await agent(`volume import db ${root}/big.tar`), {
    code: 1,
    err: "import of db/data failed: h2 has no space",
  });
});

test("the machine commands name the volumes of the host", async (t) => {
  const path = view({ id: "web:/srv/web", name: "/srv/web", type: "host-path" });
  const second = view({ id: "db/wal@2", name: "wal" });
  const machines = [{ id: "m1", name: "h1" }];
  const agent = await scripted(t, {
    "/machines": [[200, { machines }]],
    "/units": [[200, {}]],
    "/state": [[200, {}]],
    "/status": [[200, { machines, self: { name: "h1" } }]],
    "/volumes": [
      [200, { volumes: [view(), second, path, view({ id: "other/data", machineId: "m2", host: "h2" })] }],
    ],
    "/machines/m1/drain": [[200, { operation: 3 }]],
    "/operations/3": [
      operation("failed", {
        log: ["db/data: moved to h2", "db/wal@2: moved to h2"],
        result: {
          volumes: [
            { volume: "db/data", host: "h2" },
            { volume: "db/wal@2", host: "h2" },
            { volume: "web:/srv/web", host: null, error: "it is a host path" },
          ],
        },
      }),
    ],
    "/machines/m1": [[200, { units: 0 }]],
    "/hosts/h1": [[200, {}]],
    "/leave": [[200, { left: true }]],
  });
  t.match(await agent("machine drain h1"), {
    code: 0,
    out: "To move db/data, db/wal@2 too, run agent machine drain h1 --move-volumes",
  });
  t.match(await agent("machine drain h1 --move-volumes"), {
    code: 1,
    out: "db/data: moved to h2\ndb/wal@2: moved to h2\n",
    err: /^agent: cannot move web:\/srv\/web off h1: it is a host path\n$/,
  });
  const waited = await agent("machine drain h1 --move-volumes --wait -o json");
  t.match(waited, { code: 1, err: "machine h1 still has web:/srv/web;" });
  t.equal(JSON.parse(waited.out)[0].drained, false);
  for (const line of ["machine forget h1", "machine remove h1", "leave"]) {
    const { out } = await agent(line);
    t.match(
      out,
      /Volume db\/wal@2 stays on h1.*no backup.*agent volume restore db\/wal@2 --empty\n.*--already-copied/,
      line,
    );
    t.notMatch(out, "other/data");
  }
  t.match((await agent("machine remove h1")).out, /^Volume db\/data stays.*\nRemoved h1[^\n]*\n$/s);
  t.match((await agent("machine remove h1 -o json")).err, "Volume db/data stays on h1");
});

test("a server is removed through another one", async (t) => {
  const script = () => ({
    "/hosts": [[200, { hosts: [{ name: "h1", address: "127.0.0.1" }] }]],
    "/hosts/h1": [[200, {}]],
    "/projects": [[200, { projects: [] }]],
    "/volumes": [[503, { error: { message: "the cluster has no leader" } }]],
  });
  const [removed, other] = [await scripted(t, script()), await scripted(t, script())];
  const endpoints = `${removed.endpoint},${other.endpoint.replace("127.0.0.1", "localhost")}`;
  t.match(await removed(`machine remove h1 --endpoint ${endpoints}`), { code: 0 });
  t.same([removed.changes, other.changes], [[], ["DELETE /hosts/h1"]]);
});

test("an export reads the restore point that its flags name, or is refused", async (t) => {
  const root = t.testdir();
  const day = (number: number): number => Date.UTC(2026, 2, number);
  const backups = [
    { volume: "db/data", time: day(4), kind: "dump", snapshot: "d4" },
    { volume: "db/data", time: day(2), kind: "files", snapshot: "b2" },
  ];
  const sends = (text: string): Reply[] => [(_, response) => response.end(text)];
  const agent = await scripted(t, {
    "/volumes/db/data": [volume({ standby: {} })],
    "/volumes/db/data/restore-points": [[200, { points: [{ kind: "snapshot", time: day(5) }] }]],
    "/backup/list": [[200, { id: "1", isDone: true, notes: [], problems: [], backups }]],
    [`/volumes/db/data/snapshots/${day(5)}/archive`]: sends("snapshot"),
    "/backup/archives/b2": sends("backup"),
  });
  const exported = async (flags: string): Promise<string> => {
    const { code, err } = await agent(`volume export db/data ${root}/a.tar ${flags}`);
    return code === 0 ? readFileSync(`${root}/a.tar`, "utf8") : err;
  };
  for (const [flags, wanted] of [
    ["--at 2026-03-06", /^snapshot$/],
    ["--at 2026-03-03", /^backup$/],
    ["--at 2026-03-02T00:00:00.000Z --exact", /^backup$/],
    ["--at 2026-03-06 --exact", /no restore point of/],
    ["--at 2026-03-06 --backup", /agent backup dump db\/data --at 2026-03-04/],
    ["--at 2026-03-01", /no snapshot or backup that old/],
    ["--backup --copy 1", /cannot be combined/],
  ] as const)
    t.match(await exported(flags), wanted, flags);
  t.match(await agent("volume restore db/data --copy 1 --backup"), { err: "cannot be combined" });
});
