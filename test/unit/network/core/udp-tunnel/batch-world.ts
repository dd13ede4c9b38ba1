/** The batched path between a device and a socket that are lists. The socket enforces the kernel's limits. */
import assert from "node:assert/strict";
import { parseIpv4, parsePrefix } from "../../../../../src/network/core/ipv4.ts";
import { BatchPump } from "../../../../../src/network/core/udp-tunnel/batch-pump.ts";
import { newCounters, readCounters } from "../../../../../src/network/core/udp-tunnel/counters.ts";
import {
  allOffloads,
  readOffloads,
  shareOffloads,
} from "../../../../../src/network/core/udp-tunnel/offloads.ts";
import { receiveSlots, region, slotBytes } from "../../../../../src/network/core/udp-tunnel/packet-memory.ts";
import { simdMemory } from "../../../../../src/network/host/udp-tunnel/simd-memory.ts";

/** Shared by all worlds, so each starts with the leftovers of the previous one. */
const memory = simdMemory()!;
const copyOf = (start: number, length: number) => Buffer.from(memory.bytes.subarray(start, start + length));

export function batchWorld(wanted = allOffloads) {
  /** Frames with a virtio header. */
  const device: Buffer[] = [];
  /** Messages, each a run of datagrams. */
  const socket: Buffer[][] = [];
  const written: Buffer[] = [];
  const messages: { host: number; datagrams: Buffer[] }[] = [];
  const kernel = { runs: "sent", host: "sent", merged: "written" };
  const counters = newCounters();
  const offloads = shareOffloads(wanted);
  let slots: Buffer[][] = [];
  const pump = new BatchPump({
    memory,
    counters,
    offloads,
    port: {
      fromDevice() {
        const frame = device.shift();
        if (frame) memory.bytes.set(frame, region.fromDevice - 10);
        return frame ? frame.length - 10 : -1;
      },
      toDevice(length) {
        const frame = copyOf(region.toDevice - 10, length + 10);
        if (frame[1] !== 0 && kernel.merged !== "written") return kernel.merged;
        written.push(frame);
        return "written";
      },
      fromHosts() {
        slots = socket.splice(0, receiveSlots);
        for (const [slot, run] of slots.entries())
          memory.bytes.set(Buffer.concat(run), region.receive + slot * slotBytes);
        return slots.length;
      },
      lengthOf: (slot) => Buffer.concat(slots[slot]!).length,
      segmentBytesOf: (slot) => slots[slot]![0]!.length,
      toHosts(batch, first, end) {
        assert.ok(end > first && end - first <= 64);
        for (let at = first; at < end; at++) {
          const { host, start, length, segmentBytes } = batch[at]!;
          const verdict = length > segmentBytes && kernel.host === "sent" ? kernel.runs : kernel.host;
          if (verdict !== "sent") return at - first || verdict;
          assert.ok(start >= region.send && start + length <= region.receive);
          assert.ok(length === segmentBytes || (length <= 65_507 && length <= 64 * segmentBytes));
          const datagrams = [];
          for (let offset = 0; offset < length; offset += segmentBytes)
            datagrams.push(copyOf(start + offset, Math.min(segmentBytes, length - offset)));
          messages.push({ host, datagrams });
        }
        return end - first;
      },
    },
  });
  pump.routes.set(parsePrefix("10.5.2.0/24")!, parseIpv4("192.0.2.2")!);
  pump.routes.set(parsePrefix("10.5.3.0/24")!, parseIpv4("192.0.2.3")!);
  return {
    device,
    socket,
    written,
    messages,
    kernel,
    drain() {
      while (pump.turn() > 0);
    },
    sent: () => messages.flatMap(({ datagrams }) => datagrams),
    offloads: () => readOffloads(offloads),
    counted: () =>
      Object.fromEntries(Object.entries(readCounters(counters)).filter(([, count]) => count > 0)),
  };
}
