/** Keeps connecting to each ADDRESS:PORT in its arguments, and prints those that accept. */
import { connect } from "node:net";
import process from "node:process";

const targets = new Set(process.argv.slice(2));

setInterval(() => {
  for (const target of targets) {
    const [host, port] = target.split(":");
    const socket = connect({ host, port: Number(port), timeout: 900 });
    socket.on("connect", () => targets.delete(target) && process.stdout.write(`${target}\n`));
    for (const event of ["connect", "timeout", "error"]) socket.on(event, () => socket.destroy());
  }
}, 1000);
