/** Two hosts start this build on the files of each cluster in test/fixtures, and its applications find their data. */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import tap, { type Test, test } from "tap";
import { identityOf } from "../../src/cluster/trust/core/identity.ts";
import { trustPrefix } from "../../src/cluster/trust/core/records.ts";
import { issue, newKeyPair } from "../../src/cluster/trust/host/ca.ts";
import {
  type ClusterFacts,
  type ClusterFixture,
  clusterFixtures,
  isUpgraded,
  rawKeys,
} from "../fixtures/fixtures.ts";
import { imageArchive, prepareHost, run, servedTokens, subnet } from "../fixtures/hosts.ts";
import { executable, skipReason } from "../lab/cluster.ts";
import { type Host, Lab, until } from "../lab/hosts.ts";
import { podmanSkipReason } from "../lab/podman.ts";
import { call, dataDir } from "../lab/secured-hosts.ts";
import { base64 } from "../support/built-agent.ts";
import { poolSkipReason } from "../support/pools.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";

tap.setTimeout(1_800_000);

const noLab = await skipReason();

/**
 * These start from their snapshot: the oldest, and the first with a standby. The others start from their data directory.
 * stored-data.test.ts shows that both have the same keys.
 */
const restored = ["0.2.0", "0.5.0"];

function skipReasonOf(fixture: ClusterFixture): string | false {
  const { routes, standby } = fixture.facts;
  if (noLab) return noLab;
  if (isUpgraded(fixture) && onlyInLongRuns) return onlyInLongRuns;
  if (routes.length > 0 && !existsSync("/usr/sbin/haproxy")) return "needs the package haproxy";
  return (standby && (podmanSkipReason() ?? poolSkipReason())) ?? false;
}

async function installFiles(fixture: ClusterFixture, host: Host): Promise<void> {
  host.machineId = fixture.facts.hosts.find(({ name }) => name === host.name).machine;
  host.write("/etc/machine-id", `${host.machineId}\n`);
  await prepareHost(host, executable);
  await run(
    host,
    `tar --numeric-owner --strip-components=1 --no-overwrite-dir -xJf ${fixture.directory}/files.tar.xz -C / ${host.name}
    ${fixture.facts.standby ? `podman load -i ${imageArchive}` : ""}
    systemctl daemon-reload`,
  );
}

/** The recorded certificates expire after 90 days. A server renews its own when it starts, but a worker would have to join again. */
function renewCertificate(fixture: ClusterFixture, server: Host, worker: Host): void {
  const path = `${dataDir}/tls/host.pem`;
  const ca = rawKeys(fixture).find(({ key }) => key === base64(`${trustPrefix}ca/current`));
  const { privateKey, publicKey } = newKeyPair();
  const identity = identityOf(new X509Certificate(worker.read(path)).subject);
  const clusterKey = server.read(`${dataDir}/cluster.key`).trim();
  const order = { identity, publicKey, address: worker.ip };
  worker.write(path, issue(JSON.parse(atob(ca.value)), clusterKey, order, Date.now()) + privateKey);
}

async function checkServices(t: Test, facts: ClusterFacts, hosts: readonly Host[]): Promise<void> {
  const [server] = hosts;
  const { services } = await call(server, "/argosy/v1/services");
  t.same(services.map(({ name }) => name).sort(), facts.services, "the services are listed");
  const mounted = facts.volumes.filter(({ slot }) => slot !== null);
  for (const [service, volumes] of Map.groupBy(mounted, (volume) => volume.service))
    await checkServed(t, hosts, service, volumes);
  // 0.2.0 kept no record of a removed service's volume, so the leader has to find its directory first.
  const known = await until("the leader knows all volumes", async () => {
    const { volumes } = await call(server, "/argosy/v1/volumes");
    return volumes.length >= facts.volumes.length && volumes;
  });
  const place = ({ host, path }) => `${host}:${path}`;
  t.same(known.map(place).sort(), facts.volumes.map(place).sort(), "the volumes are listed");
}

async function checkServed(t: Test, hosts: readonly Host[], service: string, volumes): Promise<void> {
  const line = ({ slot, host, token }) => `slot ${slot} on ${host}: ${token}`;
  const served = await servedTokens(hosts, service);
  t.same(served.map(line).sort(), volumes.map(line).sort(), `each slot of ${service} has its data`);
}

/** The volumes of a removed service and of a slot that was scaled away. */
async function checkUnusedVolumes(t: Test, facts: ClusterFacts, hosts: readonly Host[]): Promise<void> {
  const [server] = hosts;
  await Promise.all([
    run(server, "agent deploy removed.service"),
    run(server, "agent service scale shrunk 2"),
  ]);
  for (const [service, unusedSlot] of [
    ["removed", 1],
    ["shrunk", 2],
  ] as const) {
    const own = facts.volumes.filter((volume) => volume.service === service);
    const expected = own.map((volume) => ({ ...volume, slot: volume.slot ?? unusedSlot }));
    await checkServed(t, hosts, service, expected);
  }
}

async function checkSecret(t: Test, { secret }: ClusterFacts, [server]: readonly Host[]): Promise<void> {
  const read = `agent exec single -- sh -c 'cat "$CREDENTIALS_DIRECTORY/password"'`;
  t.equal(await run(server, read), secret, "a replica gets the secret");
  const status = await run(server, "agent service status leaky; agent events");
  t.match(status, "health check failed", "the failed rollout is kept");
  t.notMatch(status, secret, "the output of the failed health check is not shown");
}

async function checkProjects(t: Test, facts: ClusterFacts, hosts: readonly Host[]): Promise<void> {
  const [server] = hosts;
  const volumesOf = (service: string) => facts.volumes.filter((volume) => volume.service === service);
  for (const name of facts.routes) {
    const request = `agent certificate ca >ca.pem
      curl -sSf -m 5 --noproxy '*' --cacert ca.pem --resolve ${name}:443:${server.ip} https://${name}/token`;
    const token = await until(`${name} is served`, () => run(server, request).catch(() => null), {
      everyMs: 500,
    });
    t.equal(token, volumesOf("web.shop")[0].token, `the route ${name} works`);
  }
  const rollBack = async ([project, values]: [string, readonly string[]]) => {
    // 0.3.0 did not record which deploy changed a service, so its deploys are undone service by service.
    const isRecorded = facts.releases[0] !== "0.3.0" || values.length > 2;
    await run(
      server,
      isRecorded ? `agent project rollback ${project}` : `agent service rollback web.${project}`,
    );
    const value = await run(server, `agent exec web.${project} -- printenv RELEASE`);
    t.equal(value, values.at(-2), `${project} returns to its previous deploy`);
    await checkServed(t, hosts, `web.${project}`, volumesOf(`web.${project}`));
  };
  await Promise.all(
    Object.entries(facts.projects)
      .filter(([, values]) => values.length > 1)
      .map(rollBack),
  );
}

async function checkStandby(
  t: Test,
  { standby, volumes }: ClusterFacts,
  hosts: readonly Host[],
): Promise<void> {
  const [server] = hosts;
  const service = `db.${standby.project}`;
  const id = `${service}/data`;
  const found = await until("the standby is current", async () => {
    const volume = await call(server, `/argosy/v1/volumes/${encodeURIComponent(id)}`);
    return volume.standby?.state === "current" && volume.standby.ageMs !== null && volume;
  });
  t.same([found.host, found.standby.host], [standby.primary, standby.standby], "both hosts keep their roles");
  await run(server, `agent volume promote ${id}`);
  const volume = volumes.find((each) => each.service === service);
  await checkServed(t, hosts, service, [{ ...volume, host: standby.standby }]);
}

/** Replaces the server's data directory with the snapshot. The volumes stay. */
async function restoreSnapshot({ directory }: ClusterFixture, server: Host): Promise<void> {
  await run(
    server,
    `tar -xJf ${directory}/files.tar.xz snapshot.db
    mv ${dataDir}/cluster.key recovery.key
    rm -r ${dataDir} /etc/systemd/system/argosy.service
    systemctl daemon-reload
    agent init --from-snapshot snapshot.db --recovery-key-file recovery.key`,
  );
}

for (const fixture of clusterFixtures) {
  const { name, facts } = fixture;
  const options = { skip: skipReasonOf(fixture), timeout: 900_000 };
  const isRestored = restored.includes(name);

  test(`${name}, from its ${isRestored ? "snapshot" : "data directory"}`, options, async (t) => {
    await using lab = await Lab.up(2, { subnet });
    const { hosts } = lab;
    const [server, worker] = hosts;
    await Promise.all(hosts.map((host) => installFiles(fixture, host)));
    renewCertificate(fixture, server, worker);
    if (isRestored) await restoreSnapshot(fixture, server);
    await Promise.all(hosts.map((host) => run(host, "systemctl start argosy")));
    await until("both hosts are live", async () => {
      const { machines } = await call(server, "/argosy/v1/status");
      return machines.filter(({ state }) => state === "live").length === 2;
    });

    await checkServices(t, facts, hosts);
    await checkSecret(t, facts, hosts);
    await Promise.all([checkUnusedVolumes(t, facts, hosts), checkProjects(t, facts, hosts)]);
    if (facts.standby) await checkStandby(t, facts, hosts);
  });
}
