/** When an agent trusts its store with root, and what a client of an open port can do about that. */
import { test } from "tap";
import { readOpenPorts } from "../../../../../src/cluster/trust/core/open-ports.ts";
import { StoreGuard } from "../../../../../src/cluster/trust/shell/store-guard.ts";
import { leadsToStart } from "../../../../../src/units/core/desired.ts";

const other = {
  id: "2",
  name: "h2",
  clientUrls: ["https://10.0.0.2:2379"],
  peerUrls: ["https://10.0.0.2:2380"],
};
const openPort = { host: "h2", address: "10.0.0.2:2379", kind: "client" };

function guardWith(options = {}, given = {}) {
  const world = { now: 0, isAnonymous: true, isLocal: false, members: [], response: [], open: [], ...given };
  const guard = new StoreGuard(
    { name: "h1", isAccepted: false, clientAddresses: [], peerAddresses: [], announcesTo: [], ...options },
    {
      servesAnonymous: async () => world.isAnonymous,
      isEnabledLocally: () => world.isLocal,
      members: async () => world.members,
      exchange: async () => world.response,
      probe: async (_url, kind) => world.open.includes(kind),
      clock: { now: () => world.now },
      signal: new AbortController().signal,
    },
  );
  /** Changes the world, lets the last check expire, and asks again. */
  const after = (change = {}) => {
    Object.assign(world, { now: world.now + 2000 }, change);
    return guard.admit();
  };
  return { guard, after };
}

test("this agent's own ports", async (t) => {
  const client = { clientAddresses: ["10.0.0.1:2379"] };
  const peer = { peerAddresses: ["10.0.0.1:2380"] };
  t.equal(await guardWith().after(), null, "loopback only");
  t.match(await guardWith(client).after(), /10\.0\.0\.1:2379.*--allow-unauthenticated-units/);
  t.equal(await guardWith(client).after({ isAnonymous: false }), null, "with authentication");
  t.match(await guardWith(peer).after({ isAnonymous: false }), /2380.*require peer certificates/);
  t.equal(await guardWith({ ...client, ...peer, isAccepted: true }).after(), null);
});

test("authentication counts at once only if it was enabled locally", async (t) => {
  const { after } = guardWith({ clientAddresses: ["10.0.0.1:2379"] });
  await after();
  t.match(await after({ isAnonymous: false }), /enabled authentication.*restart/);
  await after({ isAnonymous: true });
  t.equal(await after({ isAnonymous: false, isLocal: true }), null);
});

test("another member's port counts until that member has closed it", async (t) => {
  const { guard, after } = guardWith({}, { members: [other], response: [openPort] });
  t.match(await after(), "10.0.0.2:2379 (h2, client port)");
  t.match(guard.problem, "h2", "the host reports it");
  t.ok(await after({ response: null }), "it does not respond");
  t.ok(await after({ response: "unsupported" }), "it is down");
  t.ok(await after({ members: [] }), "it was removed");
  t.equal(await after({ members: [other], response: [] }), null);
  t.equal(guard.problem, null);
});

test("etcd and older releases are probed", async (t) => {
  const probed = (member, open) =>
    guardWith({}, { members: [member], response: "unsupported", open }).after();
  t.equal(await probed(other, []), null);
  t.match(await probed(other, ["client"]), "client port");
  t.match(await probed(other, ["peer"]), "peer port");
  t.match(await probed({ ...other, peerUrls: ["http://10.0.0.2:2380"] }, []), "peer port");
  const local = { ...other, clientUrls: ["http://localhost:2379"], peerUrls: ["http://127.0.0.1:2380"] };
  t.equal(await probed(local, ["client", "peer"]), null);
});

test("a worker's port counts while the worker announces it", async (t) => {
  const { guard, after } = guardWith();
  await guard.exchange([openPort]);
  t.same(await guard.exchange([]), [openPort], "it cannot be withdrawn");
  t.ok(await after());
  t.equal(await after({ now: 60_000 }), null);
  t.equal(readOpenPorts({ ports: [{ ...openPort, host: "\u001b[2J" }] }), null);
  t.equal(readOpenPorts({ ports: [null] }), null);
});

test("nothing starts before the first check", async (t) => {
  const { guard, after } = guardWith({}, { members: null });
  t.match(await after(), "until the store responds");
  t.equal(await guard.refusal(), null, "a request fails with the store's own error");
  t.equal(await after({ members: [other], response: null }), null, "a member that is down");
  t.ok(await after({ members: [{ ...other, isConnected: true }] }), "one that runs, but does not respond");
  t.equal(await after({ now: 60_000 }), null, "a firewall drops its client port");
  t.ok(await after({ response: [openPort] }), "it responds after all");
  t.equal(await after({ response: [] }), null);
});

test("only the tasks that end a unit for good pass the guard", async (t) => {
  t.notOk(leadsToStart("unload", undefined));
  t.notOk(leadsToStart("stop", { desired: "loaded" }));
  t.ok(leadsToStart("unload", { desired: "launched" }), "a changed text leaves the running unit alone");
  t.ok(leadsToStart("stop", { desired: "launched" }), "and so does a restart");
  t.ok(leadsToStart("load", { desired: "loaded" }));
  t.ok(leadsToStart("start", { desired: "launched" }));
});
