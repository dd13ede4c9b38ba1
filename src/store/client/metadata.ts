/** What travels along with a call that is passed on (etcd.md section 1, gRPC metadata). */
import { type Caller, relayedHeader } from "../state/kv.ts";

export type CallMetadata = Readonly<Record<string, string>>;

/** `token` replaces the caller's. The agent's own calls have no caller. */
export function metadataOf(
  caller: Caller | undefined,
  token: string | undefined = caller?.token,
): CallMetadata {
  return {
    ...(token === undefined ? {} : { token }),
    ...(caller?.requiresLeader ? { hasleader: "true" } : {}),
    ...(caller?.isRelayed ? { [relayedHeader]: "*/*" } : {}),
  };
}
