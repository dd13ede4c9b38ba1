import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { test } from "tap";
import { sleep } from "../../../../../src/base/sleep.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { until } from "../../../../support/until.ts";
import { describeTree, realHosts, sh, skip, timing } from "./real-hosts.ts";

const { signal } = new AbortController();
const transfer = { signal, progress: () => {} };
const data = { owner: "db", name: "data", machine: "a", generation: 0 };
const staged = { ...data, generation: 7 };
const user = {
  unit: { name: "db@1.service", settings: { service: "db", volumes: [{ source: "data" }] } },
  mayRun: true,
};

const archiveOf = (directory: string, script: string): Buffer => Buffer.from(sh(directory, script), "latin1");

test("an export can be imported, plain or compressed, on any host", { skip }, async (t) => {
  const { a, b, leader } = await realHosts(t);
  sh(
    a.directory,
    "mkdir -m 750 data; cd data; mkdir d; seq 300000 >d/f; ln d/f g; ln -s /no/such d/l; chown -R 9:8 .",
  );
  const archive = await buffer(await leader.hosts.export(data, signal));
  t.equal(
    archive.length % 10_240,
    0,
    "it has tar's default records, so a tar at the end of a pipe reads all of it",
  );
  t.ok(archive.subarray(-11_776).some((byte) => byte !== 0));
  for (const [caller, bytes] of [
    [leader, archive],
    [b, gzipSync(archive)],
  ]) {
    const chunks = Readable.from([bytes.subarray(0, 1), bytes.subarray(1)]);
    await caller.hosts.import({ ...staged, machine: "b" }, chunks, transfer);
    t.equal(describeTree(`${b.directory}/.data.staged-7`), describeTree(`${a.directory}/data`));
  }
  await t.rejects(leader.hosts.export({ ...data, name: "other" }, signal), { code: "services.not-found" });
});

test("an archive without a root entry gives the root the owner of its files", { skip }, async (t) => {
  const { base, a } = await realHosts(t);
  for (const [mode, wanted] of [
    ["600", "9:8 700\n"],
    ["644", "9:8 755\n"],
  ]) {
    const archive = archiveOf(base, `touch f; tar -c --owner=9 --group=8 --mode=${mode} f`);
    await a.hosts.import(staged, Readable.from([archive]), transfer);
    t.equal(sh(a.directory, "stat -c '%u:%g %a' .data.staged-7"), wanted);
  }
});

test("a bad archive is an error that quotes nothing", { skip }, async (t) => {
  const { base, leader } = await realHosts(t);
  const whole = archiveOf(
    base,
    "head -c 4096 /dev/zero >zeros; echo x >last; tar -c --format=ustar zeros last",
  );
  const compressed = gzipSync(whole);
  async function* interrupted(): AsyncGenerator<Buffer> {
    yield whole;
    throw new Error("aborted");
  }
  const cases = [
    ["empty", [], /not a tar archive|truncated/],
    ["text", [Buffer.from("secret ".repeat(9000))], /not a tar archive/],
    ["cut in a file", [whole.subarray(0, 2048)], /truncated/],
    ["cut between files", [whole.subarray(0, 512 + 4096)], /truncated/],
    ["a damaged header", [Buffer.from(whole).fill("secret", 4608, 4700)], /damaged/],
    ["cut in gzip's checksum", [compressed.subarray(0, -3)], /truncated or damaged/],
    ["interrupted after the end marker", interrupted(), /interrupted/],
  ];
  for (const [name, chunks, message] of cases) {
    const error = await leader.hosts.import(staged, Readable.from(chunks), transfer).catch((error) => error);
    t.match(error?.message, message, name);
    t.notMatch(error?.message, /secret/);
  }
});

test("an archive writes nothing outside its directory", { skip }, async (t) => {
  const { base, a } = await realHosts(t);
  sh(base, "mkdir outside; echo kept >outside/file; echo planted >file; ln file hard");
  const renamed = (name: string): string => `--transform='s,^file,${name},' file`;
  for (const members of [
    renamed(`${base}/outside/file`),
    renamed("../../../outside/file"),
    `link ${renamed("link/file")}`,
    `--transform='s,^file,${base}/outside/file,RS' file hard`,
  ]) {
    const archive = archiveOf(base, `ln -sfn ${base}/outside link; tar -cP ${members}`);
    await a.hosts.import(staged, Readable.from([archive]), transfer).catch(() => {});
    t.equal(sh(base, "cat outside/*; stat -c %h outside/file"), "kept\n1\n", members);
  }
});

test("survey, settle and delete", { skip }, async (t) => {
  const { a, leader } = await realHosts(t);
  const { hosts } = leader;
  const survey = async () =>
    (await hosts.survey("a", null, signal)).map((each) => `${each.state} ${each.generation}`).sort();
  sh(
    a.directory,
    "mkdir data .data.staged-7 .data.staged-8; head -c 1M /dev/urandom >data/old; touch .data.staged-7/new",
  );
  t.same(await survey(), ["active 0", "staged 7", "staged 8"]);
  t.ok((await hosts.survey("a", "db", signal)).some(({ sizeBytes }) => sizeBytes > 1e6));
  const volumes = [{ ...staged, instance: 1, services: [], copies: [] }];
  a.records.set("volumes/db", { value: JSON.stringify({ format: 1, lastGeneration: 8, volumes }) });
  for (const generation of [0, 7, 8]) await hosts.delete({ ...data, generation }, "staged", signal);
  t.same(await survey(), ["active 0", "staged 7"], "a directory that the record names is not a leftover");

  a.running.set("db@1.service", user);
  await t.rejects(hosts.settle("a", data, 1, signal), { code: "services.conflict" });
  await t.rejects(hosts.delete(data, "any", signal), { code: "services.conflict" });
  const unused = hosts.awaitUnused("a", data, signal);
  // Silent work outlasts the timeout.
  t.equal(
    await Promise.race([unused, sleep(systemClock, timing.silenceMs + 500).then(() => "waits")]),
    "waits",
  );
  a.running.clear();
  a.replicas.changed();
  await unused;
  await hosts.settle("a", data, 1, signal);
  t.same(await survey(), ["active 7", "kept 0"]);
  await hosts.delete(data, "any", signal);
  await hosts.delete(data, "any", signal);
  t.same(readdirSync(`${a.directory}/data`), ["new"]);
  t.equal(readFileSync(`${a.directory}/.data.generation`, "utf8"), "7\n");
  await hosts.delete(staged, "any", signal);
  t.notOk(existsSync(a.directory));
});

test("a delete ends an upload that has stalled", { skip }, async (t) => {
  const { a, leader } = await realHosts(t);
  const upload = t.rejects(leader.hosts.import(staged, new PassThrough(), transfer), {
    code: "services.conflict",
  });
  await until("the upload starts", () => existsSync(`${a.directory}/.data.staged-7`));
  await leader.hosts.delete(staged, "staged", signal);
  await upload;
  t.notOk(existsSync(a.directory));
});

test("requests and responses are validated, and a silent host fails", { skip }, async (t) => {
  const { addresses, leader } = await realHosts(t);
  for (const wrong of [
    { owner: ".." },
    { name: "../x" },
    { name: "/no/such" },
    { generation: -1 },
    { generation: "1/.." },
  ])
    await t.rejects(leader.hosts.delete({ ...data, ...wrong }, "any", signal), { code: "services.invalid" });
  addresses.push({ ...addresses[0], name: "c", machineId: "c" });
  await t.rejects(leader.hosts.survey("c", null, signal), {
    message: /^host c: its client URL leads to another host/,
  });

  const frame = (type: number, json: string): Buffer =>
    Buffer.from([type, 0, 0, 0, json.length, ...Buffer.from(json)]);
  const cases = [
    [(response) => response.end(frame(3, '[{"owner":".."}]')), /malformed/],
    [(response) => response.write(Buffer.from([3, 255, 255, 255, 255])), /malformed/],
    [(response) => response.end(frame(4, '{"code":"x","message":"a\\nb"}')), /^host d: a\S+b$/],
    [(response) => response.end(frame(0, "")), /connection was lost/],
    [(response) => response.write(frame(0, "")), /no response for/],
    [(response) => response.writeHead(404).end(), /status 404/],
  ];
  let respond = null;
  const server = createServer((_request, response) => respond(response)).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => void server.close());
  addresses.push({ name: "d", machineId: "d", url: `http://127.0.0.1:${server.address().port}` });
  for (const [handler, message] of cases) {
    respond = handler;
    await t.rejects(leader.hosts.survey("d", null, signal), { code: "services.unavailable", message });
  }
});

test("a host path that cannot be read does not count as empty", { skip }, async (t) => {
  const { a, leader } = await realHosts(t);
  sh(a.directory, "mkdir -p disk/lost+found full; touch full/file; ln -s loop loop");
  const hasFiles = (name) => leader.hosts.hasFiles("a", `${a.directory}/${name}`, signal);
  for (const name of ["disk", "missing", "full/file/below"]) t.equal(await hasFiles(name), false, name);
  for (const name of ["full", "full/file"]) t.equal(await hasFiles(name), true, name);
  await t.rejects(hasFiles("loop"), /ELOOP/);
});

test("the calls of a round share a connection, and replace one that has died unnoticed", {
  skip,
}, async (t) => {
  const { addresses, leader } = await realHosts(t);
  const host = addresses.find(({ name }) => name === "a");
  const port = Number(new URL(host.url).port);
  const links: { client: Socket; agent: Socket }[] = [];
  const proxy = createTcpServer((client) => {
    const agent = connect(port, "127.0.0.1").on("error", () => {});
    client
      .on("error", () => {})
      .pipe(agent)
      .pipe(client);
    links.push({ client, agent });
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  t.teardown(() => {
    for (const { client } of links) client.destroy();
    proxy.close();
  });
  host.url = `http://127.0.0.1:${proxy.address().port}`;
  const inspect = async (): Promise<number> =>
    (await leader.hosts.pool("a", "pool-inspect", { project: "shop" }, signal)).sizeBytes;

  for (let call = 0; call < 3; call++) await inspect();
  t.equal(links.length, 1);

  const faults: Record<string, (client: Socket) => void> = {
    "a reboot": (client) => client.once("data", () => client.resetAndDestroy()).resume(),
    "a firewall that has forgotten it": (client) => client.resume(),
  };
  for (const [name, fault] of Object.entries(faults)) {
    await inspect();
    const { client, agent } = links.at(-1)!;
    const before = links.length;
    fault(client.unpipe(agent));
    t.equal(await inspect(), 0, name);
    t.equal(links.length, before + 1);
  }
});
