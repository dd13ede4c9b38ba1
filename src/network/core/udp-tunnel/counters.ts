/**
 * What the pump counts. The numbers lie in memory that its thread and the agent share: the thread adds, the agent reads
 * whenever it likes, and nobody waits. A double holds whole numbers up to 2^53, and is read and written in one piece.
 */

export type TunnelCounters = Float64Array;

/** Places in `TunnelCounters`. */
export const tunnelCounter = {
  /** Packets and bytes that went to hosts. */
  sent: 0,
  sentBytes: 1,
  /** Packets and bytes that came from hosts and went into the device. */
  received: 2,
  receivedBytes: 3,
  /** Dropped: no lease for the destination. */
  unrouted: 4,
  /** Dropped: no hop left. */
  expired: 5,
  /** Dropped: not an IPv4 packet. */
  malformed: 6,
  /** Dropped: the kernel refused to send or to take it. */
  failed: 7,
  /** Dropped: wrong IP, TCP or UDP checksum. The one-packet path leaves that check to the kernel. */
  corrupt: 8,
} as const;

/** Packets and bytes since the tunnel was opened. */
export type TunnelStatistics = Readonly<Record<keyof typeof tunnelCounter, number>>;

export function newCounters(): TunnelCounters {
  const places = Object.keys(tunnelCounter).length;
  return new Float64Array(new SharedArrayBuffer(places * Float64Array.BYTES_PER_ELEMENT));
}

export function readCounters(counters: TunnelCounters): TunnelStatistics {
  const entries = Object.entries(tunnelCounter).map(([name, place]) => [name, counters[place]]);
  return Object.fromEntries(entries);
}
