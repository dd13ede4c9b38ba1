/** What the agent and its thread that sums up say to each other. The memory of a piece moves along, and nothing is copied. */

export interface DigestRequest {
  readonly memory: ArrayBuffer;
  /** How many of it count. */
  readonly bytes: number;
  readonly last: boolean;
}

export interface DigestAnswer {
  readonly memory: ArrayBuffer;
  /** Of all pieces, after the last. */
  readonly digest: Uint8Array | null;
}
