/** The kernel features that let the udp backend move many packets per system call. Each one works without the others. */

export const offloadBit = {
  /** The TUN device passes TCP data in packets of up to 64 KiB, in both directions. */
  tso: 1,
  /** The same for runs of UDP packets. Linux 6.2. */
  uso: 2,
  /** The socket sends a run of datagrams as one message (UDP_SEGMENT). Linux 4.18. */
  gso: 4,
  /** The socket receives a run of datagrams as one message (UDP_GRO). Linux 5.0. */
  gro: 8,
} as const;

export type Offload = keyof typeof offloadBit;

export const allOffloads = Object.keys(offloadBit) as readonly Offload[];

/** How a tunnel moves packets: in batches, or one per system call. */
export interface PacketPath {
  readonly mode: "batched" | "single";
  readonly offloads: readonly Offload[];
}

/** The offloads in use, in memory that the agent and the tunnel's thread share. The thread removes one that the kernel rejects. */
export type SharedOffloads = Int32Array;

export function shareOffloads(offloads: readonly Offload[]): SharedOffloads {
  const shared = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  for (const offload of offloads) shared[0]! |= offloadBit[offload];
  return shared;
}

export function readOffloads(shared: SharedOffloads): Offload[] {
  return allOffloads.filter((offload) => (shared[0]! & offloadBit[offload]) !== 0);
}
