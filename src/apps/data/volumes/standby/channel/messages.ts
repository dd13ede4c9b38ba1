/** The messages on a WebSocket between two hosts. See docs/internals/format-volumes.md. */
import type { Call } from "../../host/respond.ts";

export const channelPath = "/argosy/v1/host-channel";

/** Text messages. A binary message is data for the call that has announced `hasInput`. */
export type CallerMessage =
  | { readonly id: number; readonly method: string; readonly request: unknown; readonly hasInput?: true }
  | { readonly id: number; readonly isEnd: true };

/** A message without an `id` is a heartbeat. */
export interface CalleeMessage {
  readonly id?: number;
  readonly result?: unknown;
  readonly error?: { readonly code: string; readonly message: string };
}

/** Validates the request. Rejects with ServiceError. */
export type Serve = (method: string, request: unknown, call: Call) => Promise<unknown>;

export const channelLimits = {
  messageBytes: 128 * 1024,
  /** On one connection. */
  calls: 4096,
} as const;

/** The called host sends one this often while it works on a call. */
export const heartbeatMs = 1000;

export const socketOptions = { perMessageDeflate: false, maxPayload: channelLimits.messageBytes } as const;
