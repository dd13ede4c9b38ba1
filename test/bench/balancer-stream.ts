/**
 * Without arguments, discards what clients send. With an address, sends to it for two seconds and prints the rate in Gbit/s. With a
 * count too, connects that often and prints the mean time in milliseconds.
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";

const port = 5201;
const [address, count] = process.argv.slice(2);

if (address === undefined) {
  createServer((socket) => socket.on("error", () => {}).resume()).listen(port);
} else if (count) {
  const start = performance.now();
  for (let index = 0; index < Number(count); index++)
    await once(connect(port, address).resume().end(), "close");
  console.log((performance.now() - start) / Number(count));
} else {
  const socket = connect(port, address).resume();
  await once(socket, "connect");
  const chunk = Buffer.alloc(2 ** 20);
  const start = performance.now();
  while (performance.now() - start < 2_000) await new Promise((resolve) => socket.write(chunk, resolve));
  const bits = socket.bytesWritten * 8;
  await once(socket.end(), "close");
  console.log(bits / (performance.now() - start) / 1e6);
}
