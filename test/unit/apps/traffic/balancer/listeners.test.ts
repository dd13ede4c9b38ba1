import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "tap";
import { fromNetlink, fromProc } from "../../../../../src/apps/traffic/balancer/shell/listeners.ts";
import { openLibc } from "../../../../../src/network/host/netlink/libc.ts";

const libc = await openLibc();
const listen = {
  tcp: (address) => createServer().listen(0, address),
  udp: (address) => createSocket("udp4").bind(0, address),
};

for (const protocol of ["tcp", "udp"]) {
  const skip = fromNetlink(libc, protocol) === null && `this kernel has no ${protocol}_diag`;
  test(`netlink and /proc show the same ${protocol} listener`, { skip }, async (t) => {
    const socket = listen[protocol]("127.3.2.1");
    t.teardown(() => socket.close());
    await once(socket, "listening");
    const expected = { address: Buffer.of(127, 3, 2, 1), port: socket.address().port, uid: process.getuid() };
    const own = (listeners) => listeners.filter(({ address }) => address.equals(expected.address));
    t.same(own(fromNetlink(libc, protocol)), [expected]);
    t.same(own(await fromProc(protocol)), [expected]);
  });
}
