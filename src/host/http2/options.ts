/** The bounds of one connection. */
export interface Http2Options {
  /** Output blocks that the connections of a server reuse. */
  readonly spareBlocks?: Uint8Array[];
  /** What a client may send ahead on a stream, and on the connection. */
  readonly streamWindowBytes: number;
  readonly connectionWindowBytes: number;
  /** Streams that are open at a time; further ones are refused. */
  readonly streamsMax: number;
  /** `write` says "wait" from here on, per stream. At twice this over all streams, it says so to each after one message. */
  readonly outboxBytesMax: number;
  /** No new streams while the outboxes of all streams hold this much. */
  readonly outboxTotalBytesMax: number;
  /** Closer pings are strikes against the peer, unless we sent it something meanwhile; the third too many ends the connection. */
  readonly pingIntervalMsMin: number;
  /** Announced as SETTINGS_MAX_HEADER_LIST_SIZE; requests beyond it are reset. */
  readonly headerListBytesMax: number;
}
