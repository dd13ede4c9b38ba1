/** The data directories and store snapshots in test/fixtures open whole in this build. */
import { readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import tap, { type Test, test } from "tap";
import {
  clusterFixtures,
  expectedOf,
  isUpgraded,
  logFixtures,
  rawKeys,
  storeFixtures,
  unpack,
} from "../fixtures/fixtures.ts";
import { must } from "../lab/command.ts";
import { BuiltAgent, base64, notBuilt } from "../support/built-agent.ts";
import { databaseOf } from "../support/damage.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { contents, keyspace, rootToken, storedContents } from "./contents.ts";

tap.setTimeout(1_800_000);

const options = { skip: notBuilt, timeout: 300_000 };

async function agentWith(t: Test, fixture: { directory: string }, name = "a", members: string[] = []) {
  const agent = await BuiltAgent.create(name);
  t.teardown(() => agent.close());
  await unpack(fixture, agent.directory, members);
  return agent;
}

/** Replaces the data directory with a copy of a recorded one. */
async function load(agent: BuiltAgent, name: string): Promise<void> {
  await agent.stop("SIGKILL");
  rmSync(agent.dataDir, { recursive: true, force: true });
  await must(["cp", "-a", join(agent.directory, name), agent.dataDir]);
}

async function restore(agent: BuiltAgent, file: string): Promise<void> {
  await agent.stop("SIGKILL");
  const member = `--name ${agent.name} --initial-cluster ${agent.name}=${agent.peerUrl}`;
  const { code, stderr } = await agent.shell(
    `rm -r data; agent snapshot restore ${file} --data-dir data ${member}`,
  );
  if (code !== 0) throw new Error(`the restore of ${file} failed: ${stderr}`);
}

/** The recorded peer port may be in use here. */
const start = (agent: BuiltAgent, flags = {}) => agent.start({ "listen-peer-urls": agent.peerUrl, ...flags });

/** Without its manifest the database counts as damaged, and is rebuilt from the snapshot file and the log. */
function removeManifest({ dataDir }: BuiltAgent): void {
  const database = databaseOf(dataDir);
  for (const file of readdirSync(database)) if (file.startsWith("MANIFEST")) rmSync(join(database, file));
}

/** Leaves out the output of commands, which is expensive to get. */
const stored = ({ asUser: _user, units: _units, network: _network, ...rest }) => rest;

for (const fixture of storeFixtures) {
  test(`the store of ${fixture.name}`, options, async (t) => {
    const expected = expectedOf(fixture);
    const agent = await agentWith(t, fixture);
    // After an upgrade, these files are in the later release's format, which its own fixture covers.
    const later = { skip: isUpgraded(fixture) && onlyInLongRuns };

    await t.test("after kill -9, and then from the log alone", async (t) => {
      await load(agent, "killed");
      await start(agent);
      t.strictSame(await contents(agent), expected.killed);
      const token = await rootToken(agent);
      const added = { key: base64("new"), value: base64("new".repeat(5000)) };
      await agent.v3("kv/put", added, token);
      await agent.v3("maintenance/defragment", {}, token);
      const written = await storedContents(agent);
      t.match(
        written.kvs.find(({ key }) => key === added.key),
        added,
        "it takes a large value",
      );
      t.strictSame(
        written.kvs.filter(({ key }) => key !== added.key),
        expected.killed.kvs,
        "and a defragmentation keeps the old ones",
      );
      t.same(readdirSync(join(agent.dataDir, "member/db")).sort(), ["1", "CURRENT"], "nothing was rebuilt");
      await agent.stop("SIGKILL");
      removeManifest(agent);
      await start(agent);
      t.strictSame(await storedContents(agent), written);
    });

    await t.test("after a clean stop", later, async (t) => {
      await load(agent, "stopped");
      await start(agent);
      t.strictSame(await storedContents(agent), stored(expected.stopped));
    });

    await t.test("from a snapshot file and the log", later, async (t) => {
      await load(agent, "snapshotted");
      removeManifest(agent);
      await start(agent);
      t.strictSame(await storedContents(agent), stored(expected.snapshotted));
    });

    await t.test("from a backup", later, async (t) => {
      await restore(agent, "backup.db");
      await start(agent);
      // A backup is in etcd's format, which has no place for v2's directories (docs/reference/keyspace.md).
      t.strictSame(
        { ...(await storedContents(agent)), v2: null },
        { ...stored(expected["backup.db"]), v2: null },
      );
    });
  });
}

for (const fixture of logFixtures) {
  test(`the ambiguous transactions of ${fixture.name}`, options, async (t) => {
    const { final, ...crashed } = expectedOf(fixture);
    const agent = await agentWith(t, fixture);

    await load(agent, "final");
    removeManifest(agent);
    await start(agent);
    t.strictSame(await keyspace(agent), final, "replaying the log leads to the release's keys and history");
    const { stdout } = await agent.shell("agent debug wal final | tee entries | grep -c ambiguous=true");
    t.ok(Number(stdout) > 500, `it has ${Number(stdout)} ambiguous entries`);
    if (fixture.name === "0.1.0")
      t.match(
        await agent.shell("grep -c kind=auth-enable-v1 entries"),
        { code: 0 },
        "and an old kind of entry",
      );

    for (const [name, before] of Object.entries(crashed)) {
      await load(agent, name);
      await start(agent);
      t.strictSame(
        await keyspace(agent),
        before,
        `${name}: the entry that crashed the release changes nothing`,
      );
    }
  });
}

/** The store of `agent init` has no passwords, so root authenticates with a certificate, which is its own CA. */
const rootCertificate = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=root -days 2 \
  -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem`;

for (const fixture of clusterFixtures) {
  test(`the store of the cluster ${fixture.name}`, options, async (t) => {
    const member = "h1/var/lib/argosy/member";
    const agent = await agentWith(t, fixture, "h1", [member, "snapshot.db"]);
    await agent.shell(`${rootCertificate}; mkdir data`);
    const [cert, key] = ["cert.pem", "key.pem"].map((name) => join(agent.directory, name));
    const url = `https://${agent.endpoint}`;
    const flags = {
      "listen-client-urls": url,
      "client-cert-auth": "true",
      "trusted-ca-file": cert,
      "cert-file": cert,
      "key-file": key,
    };
    const json = async (words: string) => {
      const connection = `--endpoint ${url} --cacert ${cert} --cert ${cert} --key ${key}`;
      const { code, stdout, stderr } = await agent.shell(`agent ${words} -o json ${connection}`);
      if (code !== 0) throw new Error(`agent ${words}: ${stderr}`);
      return JSON.parse(stdout);
    };
    const check = async (source: string): Promise<void> => {
      await start(agent, flags);
      const { kvs } = await json(`get --prefix '' --rev ${fixture.facts.revision}`);
      t.strictSame(kvs, rawKeys(fixture), `${source} has every key`);
      const { users } = await json("user list");
      t.same(
        ["root", "eve", "host:h2"].filter((name) => !users.includes(name)),
        [],
        "and the users",
      );
    };

    renameSync(join(agent.directory, member), join(agent.dataDir, "member"));
    await check("the data directory");
    await restore(agent, "snapshot.db");
    await check("the snapshot");
  });
}
