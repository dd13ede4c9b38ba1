/** Offsets and constants of the headers that the batched path reads and writes. */

/** RFC 791. */
export const ip = {
  length: 2,
  id: 4,
  fragment: 6,
  ttl: 8,
  protocol: 9,
  checksum: 10,
  source: 12,
  bytes: 20,
} as const;
export const dontFragment = 0x4000;
/** The "more fragments" flag and the fragment offset. */
export const fragmentBits = 0x3fff;

/** RFC 9293. */
export const tcp = {
  protocol: 6,
  sequence: 4,
  ack: 8,
  offset: 12,
  flags: 13,
  window: 14,
  checksum: 16,
  urgent: 18,
  bytes: 20,
} as const;
export const tcpFlag = { fin: 0x01, push: 0x08, ack: 0x10, cwr: 0x80 } as const;

/** RFC 768. */
export const udp = { protocol: 17, length: 4, checksum: 6, bytes: 8 } as const;

/**
 * struct virtio_net_hdr (virtio 1.2, 5.1.6), which precedes each packet of a TUN device with IFF_VNET_HDR. The offsets are
 * relative to the packet, and the fields are little-endian.
 */
export const virtio = {
  flags: -10,
  type: -9,
  headerBytes: -8,
  segmentBytes: -6,
  checksumStart: -4,
  checksumOffset: -2,
  bytes: 10,
} as const;
/** The checksum field holds only the sum of the pseudo-header. */
export const needsChecksum = 1;
export const segmentation = { none: 0, tcp: 1, udp: 5 } as const;

/** The kernel's limit on the datagrams in one UDP message (UDP_MAX_SEGMENTS; 128 in recent kernels). */
export const udpSegmentsMax = 64;
