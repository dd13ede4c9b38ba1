/**
 * What this member proposes, for its clients and for itself: one command each, answered when its entry is applied here. A client's
 * command is judged first, so that what it may not do costs no log entry; whether it still may is judged again when it is applied.
 */

import type { CancelSignal } from "../../../base/cancel.ts";
import type { LeaseId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { promised, type Reply, startAfter } from "../../../base/reply.ts";
import {
  type Command,
  type CommandKind,
  type CommandRequests,
  type CommandResponses,
  encodeRequest,
  NewCommand,
} from "../../state/command.ts";
import { KvError, NotProposedError } from "../../state/errors.ts";
import type { CallOptions } from "../../state/kv.ts";
import type { Store } from "../../state/store.ts";
import * as wire from "../../state/wire/messages.ts";
import { diskFull } from "../../state/wire/status.ts";
import { asOfNow, permitted } from "../auth/permitted.ts";
import type { PendingProposals } from "./pending.ts";
import type { RaftShell } from "./raft-shell.ts";

export interface ProposalsModules {
  readonly store: Pick<Store, "auth">;
  readonly shell: Pick<RaftShell, "term" | "applyBacklog">;
  readonly pending: PendingProposals;
  /** Until everything acknowledged before is applied here. */
  readonly barrier: (signal?: CancelSignal) => Promise<void>;
  /** This server can apply nothing more until it has disk space. */
  readonly isDiskFull: () => boolean;
  readonly clock: Clock;
}

/** Committed entries that wait to be applied; beyond this new proposals are refused (etcd.md 11). */
const applyBacklogMax = 5000;

/** The server proposes these for itself on a full disk too, because the other members still apply them. */
const ownKinds: readonly CommandKind[] = ["alarm", "member-attributes", "lease-expire", "lease-checkpoint"];

export class Proposals {
  readonly #requestBytesMax: number;
  readonly #modules: ProposalsModules;
  /** A command was proposed while the disk had space, and `failWaiting` has not run since. */
  #hasProposed = false;
  #closed = false;

  constructor(options: { readonly requestBytesMax: number }, modules: ProposalsModules) {
    this.#requestBytesMax = options.requestBytesMax;
    this.#modules = modules;
  }

  close(): void {
    this.#closed = true;
  }

  /** Ends the proposals that were made before the disk filled. */
  failWaiting(error: KvError): void {
    if (this.#hasProposed) this.#modules.pending.failAll(error);
    this.#hasProposed = false;
  }

  /** Proposes on behalf of a client; what he may not do is refused before it costs a log entry. */
  proposeAs<Response>(
    kind: CommandKind,
    request: object,
    body: Uint8Array,
    options: CallOptions,
    reply: Reply<Response>,
  ): void {
    if (this.#modules.store.auth.access.isOpen(options.caller)) this.#submit(kind, body, options, reply);
    else this.#proposePermitted(kind, request, body, options, reply);
  }

  #proposePermitted<Response>(
    kind: CommandKind,
    request: object,
    body: Uint8Array,
    options: CallOptions,
    reply: Reply<Response>,
  ): void {
    const { caller, signal } = options;
    const command = { kind, request, caller } as unknown as Command;
    const later = permitted(
      () => this.#modules.store.auth.access.command(command),
      () => this.#modules.barrier(signal),
    );
    const submit = (attempt: Reply<Response>): void => this.#submit(kind, body, options, attempt);
    if (later) startAfter(later, reply, () => asOfNow(caller!, reply, submit));
    else asOfNow(caller!, reply, submit);
  }

  /** Proposes one command; resolves with its response once it is applied here. Errors are KvError. */
  propose<Kind extends CommandKind>(
    kind: Kind,
    request: CommandRequests[Kind],
    options: CallOptions = {},
  ): Promise<CommandResponses[Kind] & object> {
    return this.#own(kind, encodeRequest(kind, request), options);
  }

  #own<Response>(kind: CommandKind, body: Uint8Array, options: CallOptions = {}): Promise<Response> {
    return promised((reply) => this.#submit(kind, body, options, reply));
  }

  #submit<Response>(kind: CommandKind, body: Uint8Array, options: CallOptions, reply: Reply<Response>): void {
    if (this.#closed) throw new NotProposedError("kv.stopped");
    if (body.length > this.#requestBytesMax) throw new KvError("kv.request-too-large");
    const { shell, pending, clock } = this.#modules;
    if (!this.#modules.isDiskFull()) this.#hasProposed = true;
    else if (options.caller || !ownKinds.includes(kind))
      throw new NotProposedError("kv.unavailable", diskFull);
    if (shell.applyBacklog > applyBacklogMax) throw new KvError("kv.too-many-requests");
    const requestId = pending.nextId();
    const data = new NewCommand(kind, requestId, clock.wallMs(), options.caller, body);
    pending.submit(requestId, data, reply, options.signal);
  }

  /**
   * Revokes what the leader found expired. The entry counts only in the leader's own term (state-machine.ts): a successor,
   * to whom a late proposal may be forwarded, has given these leases their time again.
   */
  expireLeases(ids: readonly LeaseId[]): Promise<unknown> {
    const term = this.#modules.shell.term;
    return this.#own("lease-expire", wire.LeaseExpire.encode({ IDs: [...ids], term }));
  }

  /** Tells the log what remains of leases, 0 for all; counts in this term only, as an expiry does. */
  checkpointLeases(checkpoints: readonly wire.LeaseCheckpoint[]): Promise<unknown> {
    const term = this.#modules.shell.term;
    return this.#own("lease-checkpoint", wire.LeaseCheckpoints.encode({ checkpoints, term }));
  }

  /** Tells the cluster this member's name and client URLs. */
  publish(attributes: wire.MemberAttributes): Promise<unknown> {
    return this.#own("member-attributes", wire.MemberAttributes.encode(attributes));
  }
}
