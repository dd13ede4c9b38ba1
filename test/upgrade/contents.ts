/** One of everything that a store can hold, written and read through the public APIs. */
import { type BuiltAgent, base64 } from "../support/built-agent.ts";

const everyKey = { key: base64("\0"), range_end: base64("\0") };
const appKeys = { key: base64("app/"), range_end: base64("app0") };
const leaderKeys = ["lease/engine-leader", "format"].map((name) => base64(`/_coreos.com/fleet/${name}`));
const leaseId = "4242";
/** Over 60 years, so that nothing expires in a recorded fixture. */
const ttlSeconds = 2_000_000_000;

export async function tokenOf(agent: BuiltAgent, name: string): Promise<string> {
  return (await agent.v3("auth/authenticate", { name, password: `${name}-secret` })).token;
}

export const rootToken = (agent: BuiltAgent): Promise<string> => tokenOf(agent, "root");

async function run(agent: BuiltAgent, script: string): Promise<string> {
  const { code, stdout, stderr } = await agent.shell(`set -e\n${script}`);
  if (code !== 0) throw new Error(`exit ${code}: ${script}\n${stderr}`);
  return stdout;
}

/** Leaves auth enabled. */
export async function fill(agent: BuiltAgent): Promise<void> {
  const put = (key: string, value: string | Buffer, more = {}) =>
    agent.v3("kv/put", { key: base64(key), value: base64(value), ...more });
  for (let i = 0; i < 120; i++) await put(`history/${i % 7}`, `value ${i}`);
  await agent.v3("kv/deleterange", { key: base64("history/3") });
  await agent.v3("kv/compaction", { revision: 40, physical: true });
  await put("binary\xff", Buffer.from([0, 255, 10]));
  await put("large", "x".repeat(300_000));
  await agent.v3("lease/grant", { ID: leaseId, TTL: ttlSeconds });
  await put("leased", "value", { lease: leaseId });
  for (const query of ["plain?value=value", `mortal?value=value&ttl=${ttlSeconds}`, "empty?dir=true"])
    await agent.json("PUT", `/v2/keys/v2/${query}`);
  await run(
    agent,
    `printf '[Service]\\nExecStart=/bin/sleep \\\\\\n 100\\n\\n[X-Fleet]\\nConflicts=web*\\n' >web.service
    agent unit submit web.service
    agent net config set '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'`,
  );
  await agent.v3("auth/role/add", { name: "app" });
  await agent.v3("auth/role/grant", { name: "app", perm: { permType: "READWRITE", ...appKeys } });
  for (const name of ["root", "app"]) {
    await agent.v3("auth/user/add", { name, password: `${name}-secret` });
    await agent.v3("auth/user/grant", { user: name, role: name });
  }
  await agent.v3("auth/enable");
  const written = { key: base64("app/after-auth"), value: base64("value") };
  await agent.v3("kv/put", written, await tokenOf(agent, "app"));
}

/** Everything that must be the same on every member and after every restart. */
export async function storedContents(agent: BuiltAgent) {
  const token = await rootToken(agent);
  const ask = async (rpc: string, body = {}) => {
    const { header: _, ...rest } = await agent.v3(rpc, body, token);
    return rest;
  };
  const v2 = await run(
    agent,
    `curl -sSf -u root:root-secret 'http://${agent.endpoint}/v2/keys/v2?recursive=true&sorted=true&quorum=true'`,
  );
  const { grantedTTL, keys } = await ask("lease/timetolive", { ID: leaseId, keys: true });
  // A new leader writes the engine's claim and the cluster's format, so those keys and the revisions after the last other
  // write are left out.
  const kvs = (await ask("kv/range", everyKey)).kvs.filter(({ key }) => !leaderKeys.includes(key));
  const lastWrite = Math.max(...kvs.map((kv) => Number(kv.mod_revision)));
  return {
    kvs,
    history: await Promise.all([40, 80, 121].map((revision) => ask("kv/range", { ...everyKey, revision }))),
    compacted: await ask("kv/range", { ...everyKey, revision: 39 }).catch((error) => error.message),
    hash: await ask("maintenance/hashkv", { revision: lastWrite }),
    lease: { grantedTTL, keys, all: (await ask("lease/leases")).leases.map(({ ID }) => ID).sort() },
    v2: JSON.parse(v2, (name, value) => (name === "ttl" ? value > 0 : value)),
    auth: [
      await ask("auth/status"),
      await ask("auth/user/list"),
      await ask("auth/role/get", { role: "app" }),
    ],
    appKeys: (await agent.v3("kv/range", appKeys, await tokenOf(agent, "app"))).kvs,
  };
}

/** `storedContents`, and what the commands make of them. Starting the commands takes most of the time. */
export async function contents(agent: BuiltAgent) {
  return {
    ...(await storedContents(agent)),
    asUser: await run(
      agent,
      "etcdctl --user app:app-secret get --prefix app/; ! etcdctl --user app:app-secret get large",
    ),
    units: await run(agent, "agent unit cat web --user root:root-secret"),
    network: await run(agent, "agent net config get --user root:root-secret"),
  };
}

/** All keys, and a hash of their whole history. */
export async function keyspace(agent: BuiltAgent) {
  const token = await rootToken(agent);
  const { header, kvs = [] } = await agent.v3("kv/range", everyKey, token);
  const { hash, compact_revision } = await agent.v3("maintenance/hashkv", {}, token);
  return { revision: header.revision, kvs, hash, compacted: compact_revision ?? null };
}
