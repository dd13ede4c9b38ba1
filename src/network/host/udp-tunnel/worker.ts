/**
 * The tunnel's thread (thread.ts). It sleeps in one system call until there is a packet or a message, and never comes back to its event
 * loop: a turn of that costs as much as moving a packet, and koffi's handles on it end the process if the thread is ended meanwhile.
 */
import { parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { BatchPump } from "../../core/udp-tunnel/batch-pump.ts";
import { plainMemory } from "../../core/udp-tunnel/packet-memory.ts";
import { Pump } from "../../core/udp-tunnel/pump.ts";
import { KernelBatchPort } from "./batch-port.ts";
import { KernelPacketPort } from "./packet-port.ts";
import { Poller } from "./poller.ts";
import type { TunnelMessage, TunnelTask } from "./protocol.ts";
import { simdMemory } from "./simd-memory.ts";

const task: TunnelTask = workerData;
const poller = new Poller(task);
const pump = createPump(task);

function createPump({ counters, offloads }: TunnelTask): Pump | BatchPump {
  if (offloads === null) return new Pump({ port: new KernelPacketPort(task, poller), counters });
  const memory = simdMemory() ?? plainMemory();
  return new BatchPump({ memory, port: new KernelBatchPort(task, { memory, poller }), counters, offloads });
}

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
  if (poller.wait() && !listen()) break;
  // Woken by nothing: somebody deleted the device.
  if (pump.turn() === 0 && poller.isDeviceGone()) break;
}
