/** A process that systemd has handed a socket: answers there, and says so when it can. */
import { createServer } from "node:http";
import { noGrpc } from "../../../src/agent/ops.ts";
import { silent } from "../../../src/base/ports.ts";
import { activatedSockets } from "../../../src/host/activation.ts";
import { systemClock } from "../../../src/host/clock.ts";
import { ClientListener } from "../../../src/store/api/listener.ts";

const environment = { LISTEN_PID: String(process.pid), LISTEN_FDS: "1" };
const listen = activatedSockets(environment, process.pid).map((descriptor) => ({
  host: "",
  port: 0,
  descriptor,
}));
const http = createServer((_request, response) => response.end("here"));
await new ClientListener({ listen }, { grpc: noGrpc, http, clock: systemClock, logger: silent }).listen();
console.log("listens");
