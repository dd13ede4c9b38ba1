/** The short form of `npm run sim -- --edits`, and the minimized sequences that have found bugs. */
import { readFileSync } from "node:fs";
import { test } from "tap";
import { seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";
import { simulatedDriver } from "./edits/client.ts";
import { exemptions } from "./edits/exemptions.ts";
import { nextFault } from "./edits/generator.ts";
import { Model } from "./edits/model.ts";
import { simulate } from "./edits/simulate.ts";
import type { Command, ComposeFile, Fault, Service, Step } from "./edits/steps.ts";

function service(name: string, volumes: string[], more: Partial<Service> = {}): Service {
  const mounts = volumes
    .map((text) => text.split(":"))
    .map(([source, target, option]) => ({ source, target, readOnly: option === "ro" }));
  return { name, mounts, isJob: false, replicas: 1, dependsOn: [], release: 1, isBroken: false, ...more };
}

function deploy(...services: Service[]): Command {
  return { type: "deploy", prune: true, file: { directory: "app", project: "shop", services, sharing: {} } };
}

/** Without --prune. */
function deployAs(where: Partial<ComposeFile>, ...services: Service[]): Command {
  return { type: "deploy", prune: false, file: { ...deploy(...services).file, ...where } };
}

const scale = (name: string, replicas: number): Command => ({
  type: "scale",
  service: `${name}.shop`,
  replicas,
});
const project = (verb: "stop" | "start" | "rollback"): Command => ({
  type: `project ${verb}`,
  project: "shop",
});
const backUp = (volume: string): Command => ({ type: "backup", volume });
const restore = (volume: string, copy: "backup" | number = "backup"): Command => ({
  type: "restore",
  volume,
  copy,
});
const newLeader = (when: Partial<Fault>): Fault => ({
  type: "leader change",
  host: "h1",
  afterMs: 0,
  forMs: 0,
  ...when,
});
const withImageVolume = service("web", [], { hasImageVolume: true });
const drain: Command = { type: "drain", host: "h1" };
const db = service("db", ["/srv/db:/a"]);
const migrate = service("migrate", ["/srv/db:/a"], { isJob: true });
const web = service("web", ["uploads:/a"]);
const twoWebs = { ...web, replicas: 2 };
const cron = service("cron", ["uploads:/a"]);
const idle = service("worker", []);
const members = { ...db, replicas: 2, hasPrimary: true };
const reader = service("web", ["/srv/db:/a:ro"]);
const renameWhileStopped = [deploy(web), project("stop"), deployAs({}, cron)];

const regressions: Record<string, (Command | Step)[]> = {
  "a stop and a start keep the data in an image's VOLUME": [
    deploy(service("cron", []), withImageVolume),
    deploy(service("cron", [], { replicas: 3 }), withImageVolume),
    project("stop"),
    project("start"),
  ],
  "the data in an image's VOLUME follows a restart, a rollback, other replicas and an image without it": [
    deploy(withImageVolume),
    { type: "restart", service: "web.shop" },
    { type: "rollback", service: "web.shop" },
    { type: "scale", service: "web.shop", replicas: 2 },
    deploy(service("web", [], { release: 2, replicas: 2 })),
  ],
  "several replicas keep the data in their image's VOLUME through a lost host, a drain and new images": [
    deploy({ ...withImageVolume, replicas: 2 }),
    {
      command: deploy({ ...withImageVolume, replicas: 2 }),
      fault: { type: "power loss", host: "h1", afterMs: 0, forMs: 60_000 },
    },
    drain,
    deploy({ ...withImageVolume, replicas: 2, release: 2 }),
    deploy({ ...withImageVolume, replicas: 2, isBroken: true }),
    deploy(service("web", [], { replicas: 2 })),
  ],
  "a member with data in its image's VOLUME stays stopped on a drained host": [
    deploy({ ...withImageVolume, replicas: 2, hasPrimary: true }),
    scale("web", 1),
    { type: "drain", host: "h2" },
    { type: "restart", service: "web.shop" },
    scale("web", 2),
  ],
  "a reader that comes first in the file follows the host path of a job": [deploy(reader, migrate)],
  "a slot does not leave a shared host path unasked": (["shared", "per-replica"] as const).map((kind) =>
    deployAs({ sharing: { "/srv/db": kind } }, { ...db, replicas: 2 }),
  ),
  "a volume is not handed to a job, or to a service without replicas": [
    deploy(web),
    deploy({ ...web, mounts: [] }, { ...cron, replicas: 0 }),
    deploy(web),
    deploy({ ...web, mounts: [] }, { ...migrate, mounts: web.mounts }),
  ],
  "a deploy that starts a stopped service does not hand its volume to one without replicas": [
    deploy({ ...web, mounts: [], replicas: 0 }, cron),
    project("stop"),
    deploy({ ...web, replicas: 0 }, { ...cron, mounts: [] }),
  ],
  "a rollback does not hand a volume to a stopped service": [
    deploy(web, idle),
    deploy({ ...web, mounts: [] }, { ...idle, mounts: web.mounts }),
    project("stop"),
    deployAs({}, { ...idle, mounts: web.mounts }),
    project("rollback"),
  ],
  "a failed deploy does not merge the host paths of members": [
    deploy(members),
    deploy({ ...db, name: "cron", isBroken: true }, { ...db, name: "worker", replicas: 2 }),
    deploy({ ...db, replicas: 2 }),
  ],
  "a reader adds no volume to a restore": [
    deploy(web, service("db", ["data:/a"]), service("worker", ["data:/a:ro", "uploads:/b:ro"])),
    { type: "backup", volume: "web.shop/uploads" },
    { type: "restore", volume: "web.shop/uploads", copy: "backup" },
  ],
  "a reader does not make members share a directory": [
    deploy({ ...twoWebs, hasPrimary: true }, service("worker", ["uploads:/a:ro"])),
  ],
  "a prune frees the port without its client": [
    deploy({ ...db, port: 9000 }),
    { command: deploy({ ...db, name: "postgres", port: 9000 }), interruption: { afterMs: 100 } },
  ],

  "a start leaves out a service that the file has scaled to 0": [
    deploy(web, db),
    project("stop"),
    deploy({ ...web, replicas: 0 }, db),
    project("start"),
    project("rollback"),
  ],
  ...Object.fromEntries(
    Object.entries({
      "a start": [project("start")],
      "a stop and a start": [project("stop"), project("start")],
      "a rollback": [project("rollback"), project("stop"), project("start")],
    }).map(([how, commands]) => [
      `a service that was renamed while it was stopped has one writer after ${how}`,
      [...renameWhileStopped, ...commands],
    ]),
  ),
  "a service's rollback is no deploy to undo": [
    deploy(web),
    deploy({ ...web, port: 9000 }),
    project("rollback"),
    { type: "rollback", service: "web.shop" },
    project("rollback"),
  ],
  "a job does not make members share a host path": [
    deploy({ ...db, replicas: 2, hasPrimary: true }, migrate),
  ],
  "members that start from 0 do not share a host path": [
    deploy(db, migrate),
    deploy({ ...db, replicas: 0, hasPrimary: true }, migrate),
    scale("db", 2),
  ],
  "a rollback while they are stopped does not make members share a host path": [
    deploy({ ...db, hasPrimary: true }, migrate),
    deploy({ ...db, replicas: 3 }, migrate),
    project("stop"),
    { type: "rollback", service: "db.shop" },
    project("start"),
  ],
  "the only replica that remains keeps the host path of slot 1": [
    deploy({ ...db, mounts: [] }),
    deploy({ ...db, replicas: 2, hasPrimary: true }),
    { type: "rollback", service: "db.shop" },
    { type: "rollback", service: "db.shop" },
    deploy(db),
  ],
  "a member avoids the host path of slot 1": [
    deploy({ ...db, replicas: 2, hasPrimary: true }),
    { type: "drain", host: "h2" },
    deploy({ ...db, isBroken: true }),
  ],
  "one rollback undoes a deploy that was repeated": [
    deploy(db),
    { command: deploy(web), interruption: { afterMs: 100, next: "repeat" } },
    project("rollback"),
  ],
  "a second rollback returns to a version from before a prune": [
    deploy(db, web),
    deploy(db, { ...web, release: 2 }),
    deploy(db),
    project("rollback"),
    project("rollback"),
  ],
  "a rollback removes a renamed service that has a host path": [
    deploy(cron),
    deployAs({}, service("web", ["uploads:/a", "/srv/db:/b"])),
    project("rollback"),
  ],
  "a shared volume does not put members on one host path": [1, 2].map((replicas) =>
    deploy(service("db", ["/srv/db:/a", "uploads:/b:ro"], { replicas, hasPrimary: true }), web),
  ),
  "a failed service does not let a rollback empty the project": [
    deploy(web),
    deploy(web, { ...db, isBroken: true }),
    { type: "remove", services: ["web.shop"] },
    deployAs({}, web),
    project("rollback"),
  ],
  "a member hands its volume to a sibling that it depends on": [
    deploy({ ...web, dependsOn: ["db"] }, db),
    deploy(service("web", [], { dependsOn: ["db"] }), service("db", ["/srv/db:/a", "uploads:/b"])),
  ],
  "a renamed service waits for the pruned one": [deploy(db), deploy({ ...db, name: "postgres" })],
  "a failed change to a shared volume rolls back": [
    deploy({ ...web, replicas: 3 }, db),
    deployAs({ sharing: { uploads: "shared" } }, { ...web, replicas: 3 }, { ...db, isBroken: true }),
  ],
  "several replicas of another project do not get a host path with data": [
    deploy(db),
    deployAs({ project: "store" }, { ...db, name: "postgres", replicas: 3 }),
    scale("db", 3),
  ],
  "a reader's first own volume has no directories yet": [
    deploy(twoWebs),
    deploy(twoWebs, cron),
    deploy(twoWebs, service("cron", ["data:/a"])),
    scale("cron", 2),
  ],
  "a file that returns to an earlier path is the same application": [
    deployAs({ project: "default" }, db),
    deployAs({ project: "default", directory: "copy" }, db),
    { ...deployAs({ project: "default" }, { ...db, name: "postgres" }), prune: true },
  ],
  "a copy of the file with a newer image gets no host path that is in use": [
    deploy(db),
    deployAs({ project: "store", directory: "copy" }, { ...db, release: 2 }),
  ],
  "a copy of the file that renames the writer gets no host path that is in use": [
    deploy(db, web),
    deployAs({ project: "store", directory: "copy" }, { ...db, name: "postgres" }, web),
  ],
  "a new shared volume goes to the host path of slot 1": [
    deploy(db),
    deploy(service("db", ["/srv/db:/a", "uploads:/b"], { replicas: 2 }), { ...cron, dependsOn: ["db"] }),
  ],
  "a new secret does not fail the deploy that renames its user": [
    deploy({ ...web, hasSecret: true }),
    {
      command: deploy({ ...cron, hasSecret: true }),
      interruption: { afterMs: 400, next: "update the secret" },
    },
  ],
  ...Object.fromEntries(
    Object.entries({
      "a deploy": [deploy(web)],
      "a deploy of both": [deploy(web, cron)],
      scaling: [scale("web", 1)],
      "a rollback": [deploy(web), project("rollback"), scale("web", 1)],
    }).map(([how, commands]) => [
      `a service that has never run shares the volume of its successor, after ${how}`,
      [deploy({ ...web, replicas: 0 }), deployAs({}, cron), ...commands],
    ]),
  ),
  "scaling needs the sharing": [deploy(web), scale("web", 2)],
  "a second service changes no sharing": [deploy(twoWebs), deploy(twoWebs, cron), deploy(twoWebs)],
  "a job runs beside its host path": [deploy(db), deploy(db, migrate)],
  "a job does not roll back to another host": [
    deploy(migrate),
    deploy(db, { ...migrate, release: 2 }),
    { type: "rollback", service: "migrate.shop" },
  ],
  "two replicas gain a new shared volume": [
    deploy({ ...twoWebs, mounts: [] }),
    deploy(twoWebs, { ...cron, dependsOn: ["web"] }),
  ],
  "a host path and a volume scale together": [
    deploy(service("db", ["/srv/db:/a", "data:/b"])),
    scale("db", 2),
  ],
  "a volume that replaces a shared one needs the user's word": [
    deploy(web, cron),
    deploy(web, service("cron", ["data:/a"])),
  ],
  "a volume that replaces one of a stopped service needs the user's word": [
    deploy(web, cron),
    scale("cron", 0),
    deploy(web, service("cron", ["data:/a"])),
  ],
  "the advice first moves another slot out of the way": [
    deploy(twoWebs),
    deploy(web),
    deploy(web, db),
    deploy(service("web", ["uploads:/a", "/srv/db:/b:ro"]), db),
  ],
  "scaling up starts no second writer from another project": [
    deploy(db),
    scale("db", 0),
    deployAs({ project: "store" }, { ...db, release: 2 }),
    scale("db", 1),
  ],
  "a removed service returns to the volume of a stopped orphan": [
    deployAs({ project: "default" }, web),
    deployAs({ project: "default" }, cron),
    deployAs({ project: "default", directory: "new/app" }, cron),
    { type: "remove", services: ["cron"] },
    deployAs({ project: "default", directory: "new/app" }, cron),
  ],
  "a moved file finds the volume of a service that it has pruned": [
    deployAs({ project: "default" }, web, db),
    { ...deployAs({ project: "default", directory: "new/app" }, db), prune: true },
    deployAs({ project: "default", directory: "new/app" }, cron),
  ],
  "the first slot returns to a drained host": [deploy(db), drain, scale("db", 0), scale("db", 2)],
  "a replica stays stopped while a new leader repeats its restore": [
    deploy({ ...twoWebs, port: 9000 }),
    {
      command: backUp("web.shop/uploads@2"),
      fault: { type: "partition", host: "h1", afterMs: 52, forMs: 90_000 },
    },
    { command: restore("web.shop/uploads@2"), fault: newLeader({ afterMs: 28 }) },
  ],
  "a replica stays stopped while a new leader waits for a lost host": [
    deploy({ ...cron, replicas: 2 }, service("worker", ["data:/a"])),
    backUp("cron.shop/uploads"),
    {
      command: { type: "drain", host: "h2" },
      fault: { type: "power loss", host: "h3", afterMs: 408, forMs: 90_000 },
    },
    { command: restore("cron.shop/uploads"), fault: newLeader({ afterWrites: 7 }) },
  ],
  "a replica stays stopped while a new leader repeats its return to a kept copy": [
    deploy(cron),
    { type: "move", volume: "cron.shop/uploads", to: "h4" },
    { command: restore("cron.shop/uploads", 1), fault: newLeader({ afterMs: 74 }) },
  ],
  "a replica that returns from a power loss may start before its restore stops it": [
    deploy(service("db", [], { replicas: 2 }), twoWebs),
    backUp("web.shop/uploads@2"),
    deploy(service("db", [], { replicas: 2 }), twoWebs, service("cron", ["uploads:/a:ro"])),
    { command: project("rollback"), fault: { type: "power loss", host: "h4", afterMs: 1404, forMs: 8000 } },
    { command: restore("web.shop/uploads@2"), fault: newLeader({ afterWrites: 1 }) },
  ],
  "members keep their hosts through a cancelled deploy that gives their host path away": [
    deployAs({ project: "default" }, idle, members, reader),
    { command: { type: "scale", service: "db", replicas: 2 }, fault: newLeader({ afterWrites: 2 }) },
    {
      command: deployAs({ project: "default" }, { ...db, name: "worker" }, reader),
      interruption: { afterMs: 95, next: "cancel" },
    },
    deployAs({ project: "default" }, idle, members, reader),
  ],
  "members return to their host paths after a stop": [
    deploy(idle, members),
    project("stop"),
    project("start"),
  ],
  "members return to their host paths after a removal": [
    deploy(idle, members),
    deploy(idle),
    deploy(members),
  ],
  "members wait for a drained host that has their host path": [
    deploy(members),
    drain,
    scale("db", 0),
    scale("db", 2),
    { type: "undrain", host: "h1" },
  ],
  "replicas return to their host paths after a stop, an update and a removal": [
    deploy(idle, { ...db, replicas: 2 }),
    project("stop"),
    project("start"),
    deploy(idle, { ...db, replicas: 2, release: 2 }),
    deploy(web),
    deploy({ ...db, replicas: 2 }),
  ],
  "a job returns to its host path": [
    deploy(migrate),
    deploy({ ...idle, port: 9000 }, { ...migrate, release: 2 }),
  ],
  "members keep their directories when their host path becomes read-only": [
    deploy(members),
    deploy({ ...members, mounts: reader.mounts }),
  ],
  "a later slot needs the user's word before it joins the host path of slot 1": [
    deploy(db),
    deploy({ ...db, replicas: 2 }),
    deploy({ ...db, replicas: 2 }, { ...db, name: "worker" }),
  ],
  "a new shared volume goes to the plain host path of slot 1": [
    deploy({ ...db, replicas: 2 }),
    deployAs(
      { sharing: { uploads: "shared" } },
      service("db", ["/srv/db:/a", "uploads:/b"], { replicas: 2 }),
    ),
  ],
  "a deploy is refused before an existing volume hides the data in an image's VOLUME": [
    deploy(service("db", ["data:/a"]), withImageVolume),
    deploy(service("db", ["data:/a"]), service("web", ["data:/b"], { hasImageVolume: true })),
  ],
  "a deploy is refused before a plain host path hides the data in an image's VOLUME": [
    deploy({ ...withImageVolume, replicas: 2 }),
    deploy(service("web", ["/srv/db:/b"], { hasImageVolume: true, replicas: 2 })),
  ],
  "former members keep their directories when a reader is added": [
    deploy(members),
    { type: "remove", services: ["db.shop"] },
    deploy({ ...db, replicas: 3 }, reader),
  ],
  "an advised move avoids a drained host": [
    deploy(service("db", ["data:/a"]), web),
    drain,
    deploy(service("db", ["data:/a", "uploads:/b"]), web),
  ],
};

test("sequences that have found bugs", async (t) => {
  const root = t.testdir();
  for (const [title, commands] of Object.entries(regressions)) {
    const { violation, sequence } = await simulate(
      commands.map((each) => ("command" in each ? each : { command: each })),
      root,
    );
    t.equal(violation?.message, undefined, title, { transcript: sequence.transcript });
  }
});

// The model accepts a refused start, because two stopped services can become rivals in other ways.
test("a start is not refused after a rename in a stopped project", async (t) => {
  const commands = [...renameWhileStopped, project("start"), project("stop"), project("start")];
  const steps = commands.map((command) => ({ command }));
  const { sequence } = await simulate(steps, t.testdir());
  t.notMatch(String(sequence.transcript), /second writer/);
});

test("random sequences", async (t) => {
  const root = t.testdir();
  for (let seed = 1; seed <= repetitions(400); seed++)
    t.equal(
      (await simulate(seed, root)).violation?.message,
      undefined,
      `npm run sim -- --edits --seed ${seed}`,
    );
});

test("a completed one-shot stays completed through drains, lost hosts and new leaders", async (t) => {
  const root = t.testdir();
  for (let seed = 1; seed <= repetitions(60); seed++) {
    const random = seededRandom(seed);
    const { perform, events, faults, hosts } = await simulatedDriver(root);
    const starts = async () => (await events()).filter(({ type }) => type === "start").length;
    const replicas = random.pick([1, 2]);
    const setup = service("setup", random.pick([[], ["data:/a"]]), { isOneShot: true, replicas });
    const deploySetup = (release = 1): Command => ({
      ...deployAs({ sharing: { data: "per-replica" } }, { ...setup, release }),
      prune: true,
    });
    await perform(deploySetup());
    const first = await starts();
    for (let round = 0; round < 5; round++) {
      const host = random.pick(hosts);
      await faults.inject(nextFault({ hosts, volumes: [] }, random));
      for (const command of [{ type: "drain", host }, deploySetup(), { type: "undrain", host }])
        await perform(command);
    }
    await faults.awaitEnd();
    const repeated = await starts();
    await perform(deploySetup(2));
    t.same([first, repeated, await starts()], [replicas, 0, replicas], `seed ${seed}`);
  }
});

test("the model detects each broken rule", async (t) => {
  const done = { outcome: "done", changes: [{ name: "web.shop", version: 1 }] } as const;
  const start = (id: string, slot: number, found: string[]) =>
    ({
      type: "start",
      id,
      service: "web.shop",
      slot,
      host: `h${slot}`,
      mounts: [{ ...web.mounts[0], found }],
    }) as const;
  const cases: Record<string, (model: Model) => void> = {
    "two writers": (model) => model.observe([start("b", 1, ["a"])]),
    "empty start": (model) => model.observe([start("b", 1, [])]),
    "wrong data": (model) => model.observe([{ type: "stop", id: "a" }, start("b", 1, ["a"])]),
    "data not served": (model) => {
      model.checkRunning();
      const events = [
        { type: "stop", id: "a" },
        { ...start("b", 1, []), mounts: [] },
      ];
      model.apply(deploy({ ...web, mounts: [] }), done, events);
      model.checkRunning();
    },
    "data replaced": (model) =>
      model.apply(
        { type: "restore", volume: "web.shop/uploads", copy: null },
        { outcome: "done", volumes: ["web.shop/uploads", "db.shop/data"] },
        [],
      ),
    "host path left": (model) => {
      const mounts = [{ ...db.mounts[0], found: [] }];
      model.observe(
        [
          { ...start("b", 2, []), mounts },
          { ...start("c", 2, []), mounts },
        ],
        true,
      );
    },
    "data deleted": (model) => model.checkNothingDeleted([]),
  };
  for (const [rule, violate] of Object.entries(cases)) {
    const model = new Model();
    model.apply(deploy(web), done, [start("a", 1, [])]);
    t.throws(() => violate(model), { rule }, rule);
  }
  const model = new Model();
  const warned = { ...done, changes: [{ ...done.changes[0], warnings: ["its uploads may be empty"] }] };
  model.apply(deploy(web), warned, [start("a", 1, [])]);
  t.throws(() => model.observe([start("b", 1, [])]), { rule: "empty start" }, "a warning excuses no loss");
});

test("each exemption of the model quotes the user documentation", async (t) => {
  for (const [name, { quotes }] of Object.entries(exemptions))
    for (const [page, sentences] of Object.entries(quotes)) {
      const text = readFileSync(new URL(`../../docs/${page}`, import.meta.url), "utf8").replace(/\s+/g, " ");
      for (const sentence of sentences) t.ok(text.includes(sentence), `${name}: ${page} says "${sentence}"`);
    }
});
