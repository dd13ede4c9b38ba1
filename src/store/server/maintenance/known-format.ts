/** The peer call by which a member tells the highest format that it knows. A member without units sends no report that would. */
import { emptyBytes, utf8 } from "../../../base/bytes.ts";
import { highestFormat } from "../../../base/format.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { within } from "../../../base/within.ts";
import { decodeAnswer, encodeResult } from "../forward/peer-calls.ts";
import type { CallPeer } from "./peer-hash.ts";

const method = "format";
const timeoutMs = 2000;

/** Null for any other method. */
export function answerKnownFormat(called: string): Promise<Uint8Array> | null {
  return called === method ? Promise.resolve(encodeResult(utf8.encode(`${highestFormat}`))) : null;
}

/** Null if the member is down, or does not know the call. */
export async function knownFormatOf(peer: MemberId, call: CallPeer, clock: Clock): Promise<number | null> {
  try {
    const answer = await within(clock, timeoutMs, (signal) => call(peer, method, emptyBytes, signal));
    return Number(utf8.decode(decodeAnswer(answer))) || null;
  } catch {
    return null;
  }
}
