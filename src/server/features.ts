/**
 * Features that older releases cannot apply. A member proposes an entry that needs one only after every other member has confirmed
 * it, so members of different releases never diverge. The first release answers the call with an error, and has none of them.
 */
import { emptyBytes, utf8 } from "../base/bytes.ts";
import { hex, type MemberId } from "../base/ids.ts";
import type { Clock, Logger } from "../base/ports.ts";
import { within } from "../base/within.ts";
import type { FormatGate } from "../host/format-gate.ts";
import { PeerError } from "../peer/errors.ts";
import { KvError } from "../store/errors.ts";
import { decodeAnswer, encodeResult } from "./forward/peer-calls.ts";
import type { CallPeer } from "./maintenance/peer-hash.ts";

/** The names are part of the peer protocol (docs/internals/format-peer.md). */
export const features = [
  "auth-enable-keeps-revision",
  "large-requests",
  "snapshot-stream",
  "txn-over-quota",
] as const;
export type Feature = (typeof features)[number];

const method = "features";
const answerTimeoutMs = 1000;
/** Longer than the transport takes to disconnect a silent peer. */
const longTimeoutMs = 10_000;

/** Null for any other method. */
export function answerFeatures(called: string, gate?: () => FormatGate): Promise<Uint8Array> | null {
  if (called !== method) return null;
  const allowed = gate ? features.filter(gate()) : features;
  return Promise.resolve(encodeResult(utf8.encode(allowed.join("\n"))));
}

export interface FeaturesModules {
  /** All other members, learners included. */
  readonly peers: () => readonly MemberId[];
  readonly call: CallPeer;
  readonly clock: Clock;
  /** Makes this member count as lacking a feature while an upgrade holds it back. */
  readonly own?: { readonly id: MemberId; readonly gate: (() => FormatGate) | undefined };
}

export class Features {
  readonly #modules: FeaturesModules;
  /** The last answer of each member stands while it is unreachable. */
  readonly #known = new Map<MemberId, readonly string[]>();

  constructor(modules: FeaturesModules) {
    this.#modules = modules;
  }

  /** The members that have not confirmed `feature`. */
  async lacking(feature: Feature): Promise<MemberId[]> {
    const peers = this.#modules.peers();
    await Promise.all(peers.map((peer) => this.#ask(peer)));
    const { own } = this.#modules;
    const held = own?.gate?.()(feature) === false ? [own.id] : [];
    return [...held, ...peers.filter((peer) => !this.#known.get(peer)?.includes(feature))];
  }

  async #ask(peer: MemberId): Promise<void> {
    const confirmed = await featuresOf(peer, answerTimeoutMs, this.#modules).catch(() => null);
    if (confirmed !== null) this.#known.set(peer, confirmed);
  }
}

type Calls = Pick<FeaturesModules, "call" | "clock">;

/** Whether one member confirms `feature` now. Throws `peer.disconnected`, because a member that is reconnecting is not an older release. */
export async function hasFeature(peer: MemberId, feature: Feature, modules: Calls): Promise<boolean> {
  try {
    return (await featuresOf(peer, longTimeoutMs, modules)).includes(feature);
  } catch (error) {
    if (error instanceof PeerError && error.code === "peer.disconnected") throw error;
    return false;
  }
}

/** Throws if the call fails. */
async function featuresOf(
  peer: MemberId,
  timeoutMs: number,
  { call, clock }: Calls,
): Promise<readonly string[]> {
  const answer = await within(clock, timeoutMs, (signal) => call(peer, method, emptyBytes, signal));
  try {
    return utf8.decode(decodeAnswer(answer)).split("\n");
  } catch {
    return [];
  }
}

/**
 * The first release closes the connection on a frame above 64 MiB, so it could never get past such an entry. Throws
 * `kv.request-too-large` unless all other members accept large requests.
 */
export async function admitLargeRequest(features: Features, logger: Logger): Promise<void> {
  const members = (await features.lacking("large-requests")).map(hex);
  if (members.length === 0) return;
  logger.warn(
    { members },
    "rejected a request above 32 MiB: these members are unreachable or run an older release; start or upgrade them",
  );
  throw new KvError("kv.request-too-large");
}
