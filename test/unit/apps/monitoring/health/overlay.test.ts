import { test } from "tap";
import { overlayOf } from "../../../../../src/apps/monitoring/health/host/overlay.ts";

const peer = { publicIp: "10.0.0.2", subnet: "10.5.2.0/24" };
const status = { publicIp: "10.0.0.1", mtu: 1450, device: "flannel.1", backend: "vxlan", peers: [peer] };

/** Starts a round with a peer that responds only to `responding`. The other probes time out at `expire()`. */
async function startRound(responding) {
  const timeout = Promise.withResolvers();
  let syns = 0;
  const send = async (kind, address, yes, no) =>
    responding === `${kind} ${address}` ? yes : timeout.promise.then(() => no);
  const packet = (kind, address) => send(kind, address, { type: "answered" }, { type: "silent" });
  const probes = {
    echo: (address) => packet("ping", address),
    echoBehind: (router) => packet("route", router),
    connect: (address) => send("connect", address, "closed", "silent"),
    synByHand(address) {
      syns++;
      return packet("syn", address);
    },
  };
  const round = overlayOf(status, probes).measure(peer.publicIp, false);
  await new Promise(setImmediate);
  return { round, syns: () => syns, expire: timeout.resolve };
}

test("a silent peer is down, and costs no raw TCP socket", async (t) => {
  const { round, syns, expire } = await startRound(undefined);
  expire();
  t.same(await round, { fault: "down", loss: 1 });
  t.equal(syns(), 0);
});

test("a firewall may allow only the DNS port", async (t) => {
  const silent = async () => ({ type: "silent" });
  const probes = {
    echo: silent,
    echoBehind: silent,
    connect: async (_address, port) => (port === 53 ? "open" : "silent"),
    synByHand: async (_address, port) => ({ type: port === 53 ? "answered" : "silent" }),
  };
  t.same(await overlayOf(status, probes).measure(peer.publicIp, false), { fault: null, loss: 0 });
});

test("a local rule that rejects DNS does not hide a silent peer", async (t) => {
  const silent = async () => ({ type: "silent" });
  const probes = {
    echo: silent,
    echoBehind: silent,
    connect: async (_address, port) => (port === 53 ? "closed" : "silent"),
    synByHand: silent,
  };
  t.same(await overlayOf(status, probes).measure(peer.publicIp, false), { fault: "down", loss: 1 });
});

test("the first response starts the TCP probes, before the other probes time out", async (t) => {
  const faults = {
    "ping 10.0.0.2": "blocked",
    "connect 10.0.0.2": "blocked",
    "connect 10.5.2.0": null,
    "route 10.5.2.0": null,
  };
  for (const [responding, fault] of Object.entries(faults)) {
    const { round, syns, expire } = await startRound(responding);
    t.equal(syns(), 22, responding);
    expire();
    t.equal((await round).fault, fault, responding);
  }
});
