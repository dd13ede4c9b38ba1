/**
 * The tunnel's thread (thread.ts). It sleeps in one system call until there is a packet or a message, and never comes back to its event
 * loop: a turn of that costs as much as moving a packet, and koffi's handles on it end the process if the thread is ended meanwhile.
 */
import { parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { Pump } from "../../core/udp-tunnel/pump.ts";
import { KernelPacketPort } from "./packet-port.ts";
import type { TunnelMessage, TunnelTask } from "./protocol.ts";

const task: TunnelTask = workerData;
const port = new KernelPacketPort(task);
const pump = new Pump({ port, counters: task.counters });

/** Does what the agent says. False: that was the end. */
function listen(): boolean {
  for (;;) {
    const message: TunnelMessage | undefined = receiveMessageOnPort(parentPort!)?.message;
    if (message === undefined) return true;
    if (message === "end") return false;
    if (message.host === null) pump.routes.delete(message.subnet);
    else pump.routes.set(message.subnet, message.host);
  }
}

for (;;) {
  if (port.wait() && !listen()) break;
  // Woken by nothing: somebody deleted the device.
  if (pump.turn() === 0 && port.isDeviceGone()) break;
}
