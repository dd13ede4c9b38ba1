/** ImportPaths, from the Compose file to the records that the controller writes. test/lab/slots.test.ts covers the copy. */
import { test } from "tap";
import { violationOf } from "../../../../../src/apps/spec/model/baseline.ts";
import { servicesWorld } from "../../../../support/services-world.ts";
import { compose, read } from "../../spec/formats/files.ts";

const key = "ImportPaths: /srv/app";
const db = "volumes: [/srv/app/db:/data]";
const file = (t, services: string | string[], settings: string) =>
  read(t, compose(services, `name: shop\nx-argosy: {${settings}}`));

test("the mounts that become volumes", async (t) => {
  const cases: [services: string | string[], wanted: RegExp, settings?: string][] = [
    [[db, "volumes: [/srv/app//db/:/data:ro]"], /^path-srv.app.db path-srv.app.db$/],
    ["volumes: [/srv/app/a.b:/a, /srv/app/a/b:/b]", /^path-srv.app.a..b path-srv.app.a.b$/],
    ["volumes: [/srv/app2:/a, /srv/app/b:/b:ro, /srv/app/c.yml:/c]", /^\/srv\/app2 \S+b \S+yml.*no effect/s],
    [`${db}, x-argosy: {SharedPaths: /srv/app}`, /^\/srv\/app\/db/],
    [[db, "volumes: [/srv/app/db/logs:/logs]"], /overlap; mount only the outer/],
    [[db, "volumes: [/srv:/all:ro]"], /^path-srv.app.db \/srv$/],
    [[db, "volumes: [/srv/app:/all:ro]"], /b would read outdated files.*"SharedPaths: \/srv\/app"/],
    [[db, "volumes: [/srv/app:/all:ro], x-argosy: {SharedPaths: /srv/app}"], /^path-srv.app.db \/srv\/app$/],
    [`${db}, scale: 2`, /add the mount option sharing=shared/],
    ["volumes: [/srv/app/db:/data:sharing=shared], scale: 2", /^path-srv.app.db$/],
    ["volumes: [/:/host, /run/a:/a]", /^\/ \/run\/a/, "ImportPaths: /"],
    [db, /expected an absolute directory/, "ImportPaths: app"],
    [db, /did you mean ImportPaths/, "ImportPath: /srv/app"],
    [[db, "volumes: [/srv/app/files:/files]"], /add "ImportPaths: \/srv\/app" beside/, "Standby: 1G"],
    [db, /^path-srv.app.db$/, `Standby: 1G, ${key}`],
  ];
  for (const [services, wanted, settings = key] of cases) {
    const { specs = [], said } = await file(t, services, settings);
    const sources = specs.flatMap(({ volumes }) => volumes.map(({ source }) => source));
    t.match([...sources, said].join(" ").trim(), wanted);
  }
});

test("the advice of a refused standby works, and names no directory of the whole host", async (t) => {
  const mounts = (...paths: string[]) => paths.map((path) => `volumes: ["${path}:/data"]`);
  const advised: [services: string[], value: string, more?: string][] = [
    [mounts("/srv/app/db"), "/srv/app/db"],
    [mounts("/data"), "/data"],
    [mounts("/srv/db", "/srv/files"), "[/srv/db, /srv/files]"],
    [mounts("/var/lib/mysql", "/var/lib/my files"), "[/var/lib/mysql, '/var/lib/my files']"],
    [mounts("/home/ann/db", "/home/ann/files", "/etc/app"), "[/home/ann/db, /home/ann/files, /etc/app]"],
    [
      [...mounts("/srv/app/a", "/srv/app/b"), `${mounts("/srv/app/c")}, deploy: {mode: global}`],
      "[/srv/app/a, /srv/app/b]",
    ],
    [mounts("/srv/app/db", "/opt/files"), "[/srv/app/db, /opt/files]", `, ${key}`],
  ];
  for (const [services, value, more = ""] of advised) {
    t.match((await file(t, services, `Standby: 1G${more}`)).said, `"ImportPaths: ${value}"`);
    t.ok((await file(t, services, `Standby: 1G, ImportPaths: ${value}`)).specs?.[0].standby, value);
  }
  const impossible: [services: string[], reason: RegExp][] = [
    [mounts("/srv/app/backups", "/srv/app"), /overlap; mount only the outer/],
    [mounts("/srv/app/db", "/var/log"), /\/var\/log belongs to the whole host/],
    [mounts("/"), /belongs to the whole host/],
    [mounts("/srv/app/app.db"), /named like a file/],
  ];
  for (const [services, reason] of impossible) {
    const { said } = await file(t, services, "Standby: 1G");
    t.match(said, reason);
    t.notMatch(said, "ImportPaths:");
  }
});

test("deployers cannot use it", async (t) => {
  const [spec] = (await file(t, db, key)).specs;
  t.match(violationOf(spec), { what: "volumes.importFrom" });
});

async function open(t, ...hostsWithFiles: string[]) {
  const offer = { features: ["overlay", "systemd", "podman", "volumes"] };
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer } });
  for (const host of hostsWithFiles) world.disks.disk(host, { name: "/srv/app/db" }).active = { rows: [] };
  return {
    ...world,
    volume: () =>
      world
        .cluster()
        .catalog.allVolumes()
        .find(({ imported }) => imported),
    async apply(services: string | string[], settings: string, more = {}): Promise<string> {
      const { specs, application } = await file(t, services, settings);
      const said = await world
        .call("deploy", specs, false, {}, { ...application, source: "here", ...more })
        .then(
          ({ changes }) => changes.flatMap(({ warnings }) => warnings).join("\n"),
          ({ message }) => message,
        );
      await world.pass(30_000, 200);
      return said;
    },
  };
}

test("a running project is copied once, and returns to the path only with --replace", async (t) => {
  const { apply, call, volume } = await open(t, "h2");
  await apply([db, db], "");
  t.match(await apply([db, db], key, { only: ["a"] }), "b.shop still writes to it");
  t.match(await apply([db, db], key), "/srv/app/db on h2 is copied");
  const { generation } = volume();
  t.equal(await apply([`${db}, user: "1"`, db], key), "");
  t.match(volume(), { machine: "h2", generation, hasData: true, copies: { length: 0 } });
  await t.rejects(call("rollback", "b.shop"), /outdated files/);
  t.match(await apply([db, db], ""), "outdated files");
  t.match(await apply(["volumes: [/srv/app:/data]", ""], key), "outdated files");
  await apply([db, db], "", { replace: true });
  await t.rejects(call("rollback", "a.shop"), /still writes to it/);
  t.match(await apply([db, db], key), "is copied");
  t.match(volume().copies, [{ generation }], "the earlier data is kept");
});

test("a service does not roll back to a copy that the path has overtaken", async (t) => {
  const { apply, call } = await open(t, "h2");
  await apply(db, key);
  await apply(db, "", { replace: true });
  await t.rejects(call("rollback", "a.shop"), /must copy a host path/);
});

test("a first deploy needs one host with the files", async (t) => {
  const two = await open(t, "h1", "h2");
  t.match(await two.apply(db, key), "its files are on h1 and h2");
  const onH2 = `${db}, deploy: {placement: {constraints: [node.hostname == h2]}}`;
  t.match(await two.apply(onH2, key), "on h2 is copied");
  await two.call("remove", "a.shop");
  await two.pass();
  t.match(await two.apply(onH2, key), "is not copied again");
  const down = await open(t, "h2");
  down.powerOff("h2");
  t.match(await down.apply(db, key), "not all hosts could be searched");
});
