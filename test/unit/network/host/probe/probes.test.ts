import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import process from "node:process";
import { test } from "tap";
import { SystemRandom, systemClock } from "../../../../../src/host/clock.ts";
import { openProbes } from "../../../../../src/network/host/probe/probes.ts";

test("once closed, no probe opens a socket any more", async (t) => {
  const probes = await openProbes({ clock: systemClock, random: new SystemRandom() });
  probes.close();
  t.same(await probes.echo("127.0.0.1", 84, 1000), { type: "silent" });
});

const notRoot = process.getuid?.() !== 0 && "raw sockets need root";
/** Nothing of this process runs meanwhile, as on a host that has other things to do. */
const standStill = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test("an answer that came while the process stood still counts", { skip: notRoot }, async (t) => {
  // Nobody else's: a raw socket hears all that comes from its peer.
  const address = `127.77.${process.pid % 250}.1`;
  const server = createServer().listen(0, address);
  await once(server, "listening");
  t.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  const probes = await openProbes({ clock: systemClock, random: new SystemRandom() });
  t.teardown(() => probes.close());
  const patienceMs = 20;
  const outcomes = Promise.all([
    probes.echo(address, 84, patienceMs),
    probes.synByHand(address, port, 1000, patienceMs).then(({ type }) => type === "answered"),
    probes.connect(address, port, patienceMs),
  ]);
  await new Promise((resolve) => process.nextTick(resolve));
  standStill(4 * patienceMs);
  t.match(await outcomes, [{ type: "answered" }, true, "open"]);
});
