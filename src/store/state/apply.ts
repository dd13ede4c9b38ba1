/**
 * What each kind of command does to the state. One method per kind, each in the same order: checks that need no state, checks
 * that do, then the change, which cannot fail. Time comes from the command, never from a clock.
 */
import { assertNever } from "../../base/assert.ts";
import { type Index, LeaseId, MemberId } from "../../base/ids.ts";
import { finish, type Steps, sortSteps } from "../../base/steps.ts";
import type { AlarmTable } from "./alarms.ts";
import { type AmbiguousTxn, planAmbiguousTxn } from "./ambiguous-txn.ts";
import type { Auth } from "./auth/auth.ts";
import type { AuthCommand } from "./auth/commands.ts";
import { checkDeleteRange, checkLeaseGrant, checkPut, checkTxn } from "./check.ts";
import type { Command, CommandKind, CommandOf, CommandResponses } from "./command.ts";
import { txnCost } from "./cost.ts";
import { KvError } from "./errors.ts";
import { headerOf } from "./header.ts";
import type { Lease, LeaseTable } from "./lease/lease-table.ts";
import type { MemberTable } from "./members.ts";
import type { Compaction } from "./mvcc/compaction.ts";
import type { Keyspace } from "./mvcc/keyspace.ts";
import type { V2Mark } from "./mvcc/record.ts";
import { Revision } from "./mvcc/revision.ts";
import {
  branchesOf,
  checkPutKey,
  checkPutLease,
  type Plan,
  plan,
  planSteps,
  run,
  runSteps,
  runWriteSteps,
  runWrites,
} from "./mvcc/txn.ts";
import type { StoreOptions } from "./options.ts";
import type { StoreWrite } from "./storage.ts";
import { Action } from "./v2/actions.ts";
import { V2Applier } from "./v2/apply.ts";
import { isWideChange } from "./v2/change-request.ts";
import type { V2Tree } from "./v2/tree.ts";
import { hasInterval, type WideCommand } from "./wide.ts";
import {
  AlarmAction,
  type AlarmRequest,
  type AlarmResponse,
  type AuthenticateResponse,
  type MemberAddResponse,
  type MemberChange,
} from "./wire/admin-messages.ts";
import type * as wire from "./wire/messages.ts";

const expiry: V2Mark = { action: Action.expire, createdIndex: 0, expiresMs: 0 };
/** Keys of a lease that are listed between two yields. */
const namesPerStep = 10_000;

/** The response of a kind; null for commands that nobody waits for. */
export type Applied<Kind extends CommandKind> = CommandResponses[Kind];

export interface ApplierModules {
  readonly keyspace: Keyspace;
  readonly leases: LeaseTable;
  readonly members: MemberTable;
  readonly compaction: Compaction;
  readonly alarms: AlarmTable;
  readonly auth: Auth;
  readonly tree: V2Tree;
}

export class Applier {
  readonly #options: StoreOptions;
  readonly #modules: ApplierModules;
  readonly #v2: V2Applier;

  constructor(options: StoreOptions, modules: ApplierModules) {
    this.#options = options;
    this.#modules = modules;
    this.#v2 = new V2Applier(modules);
  }

  /** `index` is the entry's. Throws KvError if the command is refused; nothing has changed then. */
  apply<Kind extends CommandKind>(
    command: CommandOf<Kind>,
    index: Index,
    writes: StoreWrite[],
  ): Applied<Kind> {
    return this.#dispatch(command as unknown as Command, index, writes) as Applied<Kind>;
  }

  /** The same in steps. */
  *applySteps(command: WideCommand, writes: StoreWrite[]): Steps<Applied<WideCommand["kind"]>> {
    this.#modules.auth.access.command(command);
    return yield* this.#steps(command, writes);
  }

  #dispatch(command: Command, index: Index, writes: StoreWrite[]): Applied<CommandKind> {
    this.#modules.auth.access.command(command);
    switch (command.kind) {
      case "put":
        return this.#put(command, writes);
      case "txn":
        return command.ambiguous || hasInterval(command.request)
          ? finish(this.#steps(command, writes))
          : this.#smallTxn(command, writes);
      case "txn-over-quota":
        return finish(this.#txnOverQuota(command.request, writes));
      case "delete-range":
      case "lease-revoke":
      case "lease-expire":
        return finish(this.#steps(command, writes));
      case "v2-change":
        return isWideChange(command.request)
          ? finish(this.#steps(command, writes))
          : this.#v2.change(command.request, command, writes);
      case "compact":
        return this.#compact(command.request, writes);
      case "lease-grant":
        return this.#leaseGrant(command.request, command.requestId, writes);
      case "lease-checkpoint":
        return this.#leaseCheckpoint(command.request, writes);
      case "member-attributes":
        this.#modules.members.setAttributes(command.request, writes);
        return null;
      case "member-change":
        return this.#memberChange(command.request, writes);
      case "alarm":
        return this.#alarm(command.request, writes);
      case "auth-enable":
      case "auth-enable-v1":
      case "auth-disable":
      case "auth-token":
      case "user-add":
      case "user-delete":
      case "user-change-password":
      case "user-grant-role":
      case "user-revoke-role":
      case "role-add":
      case "role-delete":
      case "role-grant-permission":
      case "role-revoke-permission":
        return this.#auth(command, index, writes);
      default:
        return assertNever(command);
    }
  }

  #steps(command: WideCommand, writes: StoreWrite[]): Steps<Applied<WideCommand["kind"]>> {
    switch (command.kind) {
      case "delete-range":
        return this.#deleteRange(command, writes);
      case "txn":
        return command.ambiguous ? this.#ambiguousTxn(command.ambiguous, writes) : this.#txn(command, writes);
      case "lease-revoke":
        return this.#leaseRevoke(command.request, writes);
      case "lease-expire":
        return this.#leaseExpire(command.request, writes);
      case "v2-change":
        return this.#v2.changeSteps(command.request, command, writes);
      default:
        return assertNever(command);
    }
  }

  #put({ request, skipsResponse }: CommandOf<"put">, writes: StoreWrite[]): wire.PutResponse {
    this.#modules.alarms.checkWhole();
    checkPut(request);
    checkPutLease(request, this.#modules);
    checkPutKey(request, this.#modules);
    this.#modules.alarms.checkSpace();
    const revision = new Revision(this.#modules, skipsResponse);
    const response = revision.put(request);
    revision.close(writes);
    return response;
  }

  *#deleteRange(
    { request, skipsResponse }: CommandOf<"delete-range">,
    writes: StoreWrite[],
  ): Steps<wire.DeleteRangeResponse> {
    this.#modules.alarms.checkWhole();
    checkDeleteRange(request);
    const revision = new Revision(this.#modules, skipsResponse);
    const response = yield* revision.deleteSteps(request);
    revision.close(writes);
    return response;
  }

  /** One without intervals: most are, and steps would cost them a tenth more. */
  #smallTxn({ request, skipsResponse }: CommandOf<"txn">, writes: StoreWrite[]): wire.TxnResponse {
    this.#checkTxn(request);
    const planned = plan(request, this.#modules);
    if (txnCost(request) > 0) this.#modules.alarms.checkSpace();
    const revision = new Revision(this.#modules, skipsResponse);
    if (skipsResponse) runWrites(planned, revision);
    const response = skipsResponse ? branchesOf(planned) : run(planned, this.#modules.keyspace, revision);
    revision.close(writes);
    return response;
  }

  #checkTxn(request: wire.TxnRequest): void {
    this.#modules.alarms.checkWhole();
    checkTxn(request, this.#options);
  }

  *#txn({ request, skipsResponse }: CommandOf<"txn">, writes: StoreWrite[]): Steps<wire.TxnResponse> {
    this.#checkTxn(request);
    const planned = yield* planSteps(request, this.#modules);
    if (txnCost(request) > 0) this.#modules.alarms.checkSpace();
    return yield* this.#run(planned, writes, skipsResponse);
  }

  *#txnOverQuota(request: wire.TxnRequest, writes: StoreWrite[]): Steps<wire.TxnResponse> {
    this.#checkTxn(request);
    return yield* this.#run(yield* planSteps(request, this.#modules), writes);
  }

  *#ambiguousTxn(txn: AmbiguousTxn, writes: StoreWrite[]): Steps<wire.TxnResponse> {
    return yield* this.#run(yield* planAmbiguousTxn(txn, this.#options, this.#modules), writes);
  }

  *#run(planned: Plan, writes: StoreWrite[], skipsResponse = false): Steps<wire.TxnResponse> {
    const revision = new Revision(this.#modules, skipsResponse);
    if (skipsResponse) yield* runWriteSteps(planned, revision);
    const response = skipsResponse
      ? branchesOf(planned)
      : yield* runSteps(planned, this.#modules.keyspace, revision);
    revision.close(writes);
    return response;
  }

  #compact(request: wire.CompactionRequest, writes: StoreWrite[]): wire.CompactionResponse {
    const { keyspace, compaction, alarms } = this.#modules;
    alarms.checkWhole();
    if (request.revision > keyspace.revision) throw new KvError("kv.future-revision");
    if (request.revision <= keyspace.compactRevision) throw new KvError("kv.compacted");
    compaction.schedule(request.revision, writes);
    return { header: headerOf(keyspace.revision) };
  }

  #leaseGrant(
    request: wire.LeaseGrantRequest,
    requestId: bigint,
    writes: StoreWrite[],
  ): wire.LeaseGrantResponse {
    const { leases, keyspace, alarms } = this.#modules;
    alarms.checkWhole();
    checkLeaseGrant(request);
    const id = request.ID === 0n ? leases.freeId(requestId) : LeaseId(request.ID);
    if (leases.get(id) !== undefined) throw new KvError("kv.lease-exists");
    alarms.checkSpace();
    const ttlSeconds = Math.max(request.TTL, this.#options.leaseMinTtlSeconds);
    leases.grant(id, ttlSeconds, writes);
    return { header: headerOf(keyspace.revision), ID: id, TTL: ttlSeconds, error: "" };
  }

  *#leaseRevoke(request: wire.LeaseRevokeRequest, writes: StoreWrite[]): Steps<wire.LeaseRevokeResponse> {
    const { leases, alarms, keyspace } = this.#modules;
    const lease = leases.get(LeaseId(request.ID));
    alarms.checkWhole();
    if (lease === undefined) throw new KvError("kv.lease-not-found");
    yield* this.#end(lease, null, writes);
    leases.remove(lease.id, writes);
    return { header: headerOf(keyspace.newest) };
  }

  *#leaseExpire(request: wire.LeaseExpire, writes: StoreWrite[]): Steps<null> {
    const { leases, alarms } = this.#modules;
    alarms.checkWhole();
    const expired = new Set<Lease>();
    for (const id of request.IDs) {
      const lease = leases.get(LeaseId(id));
      if (lease !== undefined) expired.add(lease);
    }
    for (const lease of expired) yield* this.#end(lease, expiry, writes);
    // All in the last step: until then the leases are there for whoever looks.
    for (const { id } of expired) leases.remove(id, writes);
    return null;
  }

  /**
   * All keys of a lease go in one revision of their own (etcd.md 6); without keys the revision does not move. A directory of v2 takes
   * its subtree with it. `mark` is what v2 says to it.
   */
  *#end({ keys, directory }: Lease, mark: V2Mark | null, writes: StoreWrite[]): Steps<void> {
    if (directory !== null) {
      yield* this.#v2.removeSteps(directory, mark?.action ?? Action.delete, writes);
    }
    if (keys.size === 0) return;
    const names: string[] = [];
    for (const name of keys) if (names.push(name) % namesPerStep === 0) yield;
    const revision = new Revision(this.#modules);
    yield* revision.deleteLeasedSteps(yield* sortSteps(names, compareNames), mark);
    revision.close(writes);
  }

  #alarm(request: AlarmRequest, writes: StoreWrite[]): AlarmResponse {
    const { members } = this.#modules;
    // Said by a member on its way out: nobody would take it down again.
    const late = request.action === AlarmAction.ACTIVATE && members.isRemoved(MemberId(request.memberID));
    const alarms = late ? [] : this.#modules.alarms.apply(request, writes);
    return { header: headerOf(this.#modules.keyspace.revision), alarms };
  }

  #auth(command: AuthCommand, index: Index, writes: StoreWrite[]): AuthenticateResponse {
    const token = this.#modules.auth.commands.apply(command, index, writes);
    return { header: headerOf(this.#modules.keyspace.revision), token: token ?? "" };
  }

  #leaseCheckpoint(request: wire.LeaseCheckpoints, writes: StoreWrite[]): null {
    for (const { ID, remaining_ms } of request.checkpoints) {
      this.#modules.leases.checkpoint(LeaseId(ID), remaining_ms, writes);
    }
    return null;
  }

  #memberChange(request: MemberChange, writes: StoreWrite[]): MemberAddResponse {
    const { members, alarms, keyspace } = this.#modules;
    members.change(request, writes);
    if (request.removed !== 0n) alarms.removed(request.removed, writes);
    return { header: headerOf(keyspace.revision), member: request.member, members: members.list() };
  }
}

function compareNames(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
