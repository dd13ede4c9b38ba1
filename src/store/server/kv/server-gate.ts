/** Who may come in at a server's gRPC front (store/api/v3/gate.ts): is there a leader, does a learner answer this, who calls. */
import { isUtf8 } from "node:buffer";
import { authEnablePath, authenticatePath, type Metadata } from "../../api/transport/grpc-method.ts";
import { anonymous, callerWithToken, type Gate, tokenOf } from "../../api/v3/gate.ts";
import { KvError } from "../../state/errors.ts";
import { type Caller, relayedHeader } from "../../state/kv.ts";
import { serverBehind, serverCatchingUp } from "../../state/wire/status.ts";
import type { Identity, Tokens } from "../auth/tokens.ts";
import type { DiskMonitor } from "../disk/disk-monitor.ts";
import type { CatchUp } from "../membership/catch-up.ts";
import type { LeaderLoss } from "./leader-loss.ts";

export interface ServerGateModules {
  readonly hasLeader: () => boolean;
  readonly leaderLoss: Pick<LeaderLoss, "listen">;
  readonly diskMonitor: Pick<DiskMonitor, "isBehind" | "onBehind">;
  readonly catchUp: Pick<CatchUp, "wait" | "hasReachedQuorum">;
  readonly isLearner: () => boolean;
  readonly authEnabled: () => boolean;
  readonly authRevision: () => number;
  readonly tokens: Pick<Tokens, "identify">;
  /** Until everything acknowledged before is applied here. */
  readonly barrier: () => Promise<void>;
}

/** What a learner answers (etcd.md 1). Of ranges only serializable ones: that is for whoever has read the request. */
const learnerPaths: ReadonlySet<string> = new Set([
  "/etcdserverpb.Maintenance/Status",
  "/etcdserverpb.Maintenance/Snapshot",
  "/etcdserverpb.KV/Range",
  "/etcdserverpb.KV/RangeStream",
]);
/** Streams that outlive an identity, and tell their client of a bad one request by request (etcd.md 5.4). */
const streamPaths: ReadonlySet<string> = new Set([
  "/etcdserverpb.Watch/Watch",
  "/etcdserverpb.Lease/LeaseKeepAlive",
]);
/** What a server that is behind still serves, so that operators can inspect it and clients can find the others. */
const behindPaths: ReadonlySet<string> = new Set([
  "/etcdserverpb.Maintenance/Status",
  "/etcdserverpb.Cluster/MemberList",
]);

export class ServerGate implements Gate {
  /** The last client that asked this server to enable authentication while it was off. */
  lastToEnableAuth: { readonly address: string; readonly hasCertificate: boolean } | null = null;
  readonly #modules: ServerGateModules;

  constructor(modules: ServerGateModules) {
    this.#modules = modules;
  }

  admit(path: string, metadata: Metadata): Caller | Promise<Caller> {
    const { hasLeader, isLearner, diskMonitor, catchUp } = this.#modules;
    if (diskMonitor.isBehind && !behindPaths.has(path)) throw new KvError("kv.unavailable", serverBehind);
    if (isLearner() && !learnerPaths.has(path)) throw new KvError("kv.learner-unsupported");
    if (!isText(metadata.get("client-api-version"))) throw new KvError("kv.invalid-client-api-version");
    if (metadata.get("hasleader") === "true" && !hasLeader()) {
      // "No leader" ends a client's watch for good, and every restart begins without a leader.
      const isStarting = streamPaths.has(path) && !catchUp.hasReachedQuorum;
      throw isStarting ? new KvError("kv.unavailable", serverCatchingUp) : new KvError("kv.no-leader");
    }
    const catchingUp = catchUp.wait();
    return catchingUp ? catchingUp.then(() => this.admit(path, metadata)) : this.#identify(path, metadata);
  }

  #identify(path: string, metadata: Metadata): Caller | Promise<Caller> {
    const { hasLeader, authEnabled, tokens } = this.#modules;
    if (path === authEnablePath && !authEnabled())
      this.lastToEnableAuth = {
        address: metadata.address ?? "",
        hasCertificate: this.#certified(metadata) !== null,
      };
    const token = tokenOf(metadata);
    // To authenticate is how a client gets rid of a token that is not good any more.
    if (path === authenticatePath) return { ...callerWithToken(metadata), address: metadata.address };
    if (token === undefined) return this.#certified(metadata) ?? anonymous;
    if (streamPaths.has(path)) return this.#streamCaller(token);
    if (!authEnabled()) return hasLeader() ? this.#judgedLater(token, metadata) : callerWithToken(metadata);
    const identity = tokens.identify(token);
    return identity instanceof Promise ? identity.then((known) => known.caller()) : identity.caller();
  }

  /**
   * Whoever sends a token has seen auth on. It may be on again where this member has not come yet, and the call would be refused as
   * nobody's when it is applied.
   */
  async #judgedLater(token: string, metadata: Metadata): Promise<Caller> {
    const { barrier, authEnabled, tokens } = this.#modules;
    await barrier().catch(() => {});
    return authEnabled() ? (await tokens.identify(token)).caller() : callerWithToken(metadata);
  }

  /** A request that somebody passes on is not the one's whose certificate it comes with. */
  #certified(metadata: Metadata): Caller | null {
    const { certificateUser } = metadata;
    if (!certificateUser || metadata.get(relayedHeader) !== undefined) return null;
    return new CertifiedCaller(certificateUser, this.#modules.authRevision);
  }

  untilLeaderLost(metadata: Metadata, lost: (error?: KvError) => void): () => void {
    const { leaderLoss, diskMonitor } = this.#modules;
    const stopDisk = diskMonitor.onBehind(() => lost(new KvError("kv.unavailable", serverBehind)));
    if (metadata.get("hasleader") !== "true") return stopDisk;
    const stopLeader = leaderLoss.listen(lost);
    return () => {
      stopDisk();
      stopLeader();
    };
  }

  /** Waits only for a token that is not known here yet. */
  #streamCaller(token: string): Caller | Promise<Caller> {
    const { authEnabled, tokens } = this.#modules;
    if (!authEnabled()) return new StreamCaller(token, tokens, null);
    const refused = (error: unknown): Caller => {
      if (error instanceof KvError) return new StreamCaller(token, tokens, { caller: () => fail(error) });
      throw error;
    };
    try {
      const identity = tokens.identify(token);
      if (!(identity instanceof Promise)) return new StreamCaller(token, tokens, identity);
      return identity.then((known) => new StreamCaller(token, tokens, known), refused);
    } catch (error) {
      return refused(error);
    }
  }
}

/** Who the certificate of a connection names (etcd.md 9.11): always up to date, since nothing was agreed that could be old. */
class CertifiedCaller implements Caller {
  readonly user: string;
  readonly #revision: () => number;

  constructor(user: string, revision: () => number) {
    this.user = user;
    this.#revision = revision;
  }

  get authRevision(): number {
    return this.#revision();
  }
}

/**
 * Who holds the token of a stream at the moment of asking. Its fields throw KvError `auth.invalid-token` for a token that is
 * not, or no longer, good.
 */
class StreamCaller implements Caller {
  readonly token: string;
  readonly #tokens: Pick<Tokens, "identify">;
  #identity: Identity | null;

  constructor(token: string, tokens: Pick<Tokens, "identify">, identity: Identity | null) {
    this.token = token;
    this.#tokens = tokens;
    this.#identity = identity;
  }

  get user(): string | null {
    return this.#caller().user;
  }

  get authRevision(): number {
    return this.#caller().authRevision;
  }

  #caller(): Caller {
    if (this.#identity === null) {
      // The stream began while auth was off. A token that has to be waited for now is not good yet.
      const identity = this.#tokens.identify(this.token);
      if (identity instanceof Promise) {
        identity.then((known) => (this.#identity = known)).catch(() => {});
        throw new KvError("auth.invalid-token");
      }
      this.#identity = identity;
    }
    return this.#identity.caller();
  }
}

/** Whether a header, a character for each byte, is UTF-8. */
function isText(header: string | undefined): boolean {
  return header === undefined || !notAscii.test(header) || isUtf8(Buffer.from(header, "latin1"));
}
const notAscii = /[^\0-\x7f]/;

function fail(error: KvError): never {
  throw error;
}
