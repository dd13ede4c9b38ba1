/**
 * What a log entry of type `normal` holds: a small header, then the request as it was received, so that nothing is
 * encoded twice. Only an ambiguous request is encoded again (store/api/v3/unary.ts). All numbers are big-endian.
 *
 *   offset 0  u8   format version: 1 without a caller, 2 with one
 *          1  u8   kind (table below)
 *          2  u64  request id: chosen by the proposer, finds the waiting call again when the entry is applied
 *         10  u64  wall clock of the proposer, milliseconds since 1970: the only time that replicated state knows
 *     only in version 2, the client on whose behalf the command is applied (etcd.md 9.10):
 *         18  u64  revision of the auth store that the caller was identified at
 *         26  u16  length of the user name; 0 is a client that did not identify itself
 *         28  ...  user name, UTF-8
 *         ..  ...  protobuf of the kind's message
 */
import { assert } from "../../base/assert.ts";
import { asBuffer, countBE, emptyBytes, setCountBE, setUint32BE, uint32BE, utf8 } from "../../base/bytes.ts";
import { highHalf, lowHalf, ofHalves } from "../../base/halves.ts";
import { type AmbiguousTxn, readAmbiguousTxn } from "./ambiguous-txn.ts";
import { CommandError } from "./errors.ts";
import type { Caller } from "./kv.ts";
import type { V2Outcome } from "./v2/change-request.ts";
import { V2ChangeRequest } from "./v2/change-request.ts";
import * as admin from "./wire/admin-messages.ts";
import * as wire from "./wire/messages.ts";
import type { Codec } from "./wire/protobuf.ts";
import { isAmbiguous } from "./wire/protobuf-reader.ts";
import { PutRequestView, TxnRequestView } from "./wire/put-view.ts";

/** Request type of every kind. */
export interface CommandRequests {
  put: wire.PutRequest;
  "delete-range": wire.DeleteRangeRequest;
  txn: wire.TxnRequest;
  /** The agent's own, and applied during a NOSPACE alarm too. */
  "txn-over-quota": wire.TxnRequest;
  compact: wire.CompactionRequest;
  /** ID 0 lets the store derive one from the request id. */
  "lease-grant": wire.LeaseGrantRequest;
  "lease-revoke": wire.LeaseRevokeRequest;
  /** Proposed by the leader only. Unknown leases are skipped: two leaders may find the same one. */
  "lease-expire": wire.LeaseExpire;
  "lease-checkpoint": wire.LeaseCheckpoints;
  /** What a member says of itself once it runs. */
  "member-attributes": wire.MemberAttributes;
  /** Only as the context of a configuration entry (store/raft/configuration.ts). */
  "member-change": admin.MemberChange;
  alarm: admin.AlarmRequest;
  "auth-enable": admin.AuthEnableRequest;
  /** Also raises the auth revision. Only in old logs. */
  "auth-enable-v1": admin.AuthEnableRequest;
  "auth-disable": admin.AuthDisableRequest;
  /** A password was verified; all members learn the simple token (etcd.md 9.5). */
  "auth-token": admin.AuthTokenGrant;
  /** Passwords come as bcrypt hashes only (`hashedPassword`); `password` is empty. */
  "user-add": admin.AuthUserAddRequest;
  "user-delete": admin.AuthUserDeleteRequest;
  "user-change-password": admin.AuthUserChangePasswordRequest;
  "user-grant-role": admin.AuthUserGrantRoleRequest;
  "user-revoke-role": admin.AuthUserRevokeRoleRequest;
  "role-add": admin.AuthRoleAddRequest;
  "role-delete": admin.AuthRoleDeleteRequest;
  "role-grant-permission": admin.AuthRoleGrantPermissionRequest;
  "role-revoke-permission": admin.AuthRoleRevokePermissionRequest;
  "v2-change": V2ChangeRequest;
}

/** Response type of every kind. Of headers only `revision` is set. */
export interface CommandResponses {
  put: wire.PutResponse;
  "delete-range": wire.DeleteRangeResponse;
  txn: wire.TxnResponse;
  "txn-over-quota": wire.TxnResponse;
  compact: wire.CompactionResponse;
  "lease-grant": wire.LeaseGrantResponse;
  "lease-revoke": wire.LeaseRevokeResponse;
  "lease-expire": null;
  "lease-checkpoint": null;
  "member-attributes": null;
  "member-change": admin.MemberAddResponse;
  alarm: admin.AlarmResponse;
  "auth-enable": admin.AuthResponse;
  "auth-enable-v1": admin.AuthResponse;
  "auth-disable": admin.AuthResponse;
  /** The whole token, which ends with the index of the entry. */
  "auth-token": admin.AuthenticateResponse;
  "user-add": admin.AuthResponse;
  "user-delete": admin.AuthResponse;
  "user-change-password": admin.AuthResponse;
  "user-grant-role": admin.AuthResponse;
  "user-revoke-role": admin.AuthResponse;
  "role-add": admin.AuthResponse;
  "role-delete": admin.AuthResponse;
  "role-grant-permission": admin.AuthResponse;
  "role-revoke-permission": admin.AuthResponse;
  "v2-change": V2Outcome;
}

export type CommandKind = keyof CommandRequests;

export interface CommandHeader {
  readonly requestId: bigint;
  readonly wallMs: number;
  /** Absent: the cluster itself, which may do everything. */
  readonly caller?: Caller | undefined;
}

/** A decoded command; a union, so that `kind` tells the type of `request`. */
export type CommandOf<Kind extends CommandKind> = CommandHeader & {
  readonly kind: Kind;
  readonly request: CommandRequests[Kind];
  /** Only on a txn that an older release proposed with duplicate fields. `request` is then what that release authorized. */
  readonly ambiguous?: AmbiguousTxn;
  /** No client of this member waits for the response, so nothing is read for it. Not part of the entry. */
  skipsResponse?: boolean | undefined;
};
export type Command = { [Kind in CommandKind]: CommandOf<Kind> }[CommandKind];

/** Of version 1, and the fixed part of version 2. */
export const commandHeaderBytes = 18;
const callerBytes = 10;
const nameAt = commandHeaderBytes + callerBytes;
/** Longest user name, in bytes of UTF-8, that fits a command. */
export const callerNameBytesMax = 0xffff;
const versionTrusted = 1;
const versionWithCaller = 2;

/** Numbers are for ever. 31 is free. */
const rows: { readonly [Kind in CommandKind]: { number: number; codec: Codec<CommandRequests[Kind]> } } = {
  put: { number: 1, codec: PutRequestView },
  "delete-range": { number: 2, codec: wire.DeleteRangeRequest },
  txn: { number: 3, codec: TxnRequestView },
  compact: { number: 4, codec: wire.CompactionRequest },
  "lease-grant": { number: 5, codec: wire.LeaseGrantRequest },
  "lease-revoke": { number: 6, codec: wire.LeaseRevokeRequest },
  "lease-expire": { number: 7, codec: wire.LeaseExpire },
  "lease-checkpoint": { number: 8, codec: wire.LeaseCheckpoints },
  "member-attributes": { number: 9, codec: wire.MemberAttributes },
  "member-change": { number: 10, codec: admin.MemberChange },
  alarm: { number: 16, codec: admin.AlarmRequest },
  "auth-enable-v1": { number: 17, codec: admin.AuthEnableRequest },
  "auth-disable": { number: 18, codec: admin.AuthDisableRequest },
  "auth-token": { number: 19, codec: admin.AuthTokenGrant },
  "user-add": { number: 20, codec: admin.AuthUserAddRequest },
  "user-delete": { number: 21, codec: admin.AuthUserDeleteRequest },
  "user-change-password": { number: 22, codec: admin.AuthUserChangePasswordRequest },
  "user-grant-role": { number: 23, codec: admin.AuthUserGrantRoleRequest },
  "user-revoke-role": { number: 24, codec: admin.AuthUserRevokeRoleRequest },
  "role-add": { number: 25, codec: admin.AuthRoleAddRequest },
  "role-delete": { number: 26, codec: admin.AuthRoleDeleteRequest },
  "role-grant-permission": { number: 27, codec: admin.AuthRoleGrantPermissionRequest },
  "role-revoke-permission": { number: 28, codec: admin.AuthRoleRevokePermissionRequest },
  "auth-enable": { number: 29, codec: admin.AuthEnableRequest },
  "txn-over-quota": { number: 30, codec: TxnRequestView },
  "v2-change": { number: 32, codec: V2ChangeRequest },
};
const kindByNumber: readonly (CommandKind | undefined)[] = (Object.keys(rows) as CommandKind[]).reduce<
  (CommandKind | undefined)[]
>((list, kind) => {
  list[rows[kind].number] = kind;
  return list;
}, []);

/** A command that is about to be written into its entry. `body` is an encoding of the kind's request. */
export class NewCommand {
  readonly #kind: CommandKind;
  readonly #requestId: bigint;
  readonly #wallMs: number;
  /** The user name in UTF-8, or null without a caller. */
  readonly #name: Uint8Array | null;
  readonly #authRevision: number;
  readonly #body: Uint8Array;

  /** Reads the caller here, where an error leaves no half-written entry. */
  constructor(
    kind: CommandKind,
    requestId: bigint,
    wallMs: number,
    caller: Caller | undefined,
    body: Uint8Array,
  ) {
    const user = caller?.user;
    this.#kind = kind;
    this.#requestId = requestId;
    this.#wallMs = wallMs;
    this.#name = user ? utf8.encode(user) : caller ? emptyBytes : null;
    this.#authRevision = caller?.authRevision ?? 0;
    this.#body = body;
    const nameBytes = this.#name?.length ?? 0;
    assert(nameBytes <= callerNameBytesMax, "the user name must have been validated when the user was added");
  }

  get length(): number {
    return (this.#name === null ? commandHeaderBytes : nameAt + this.#name.length) + this.#body.length;
  }

  copy(target: Buffer, at: number): void {
    const name = this.#name;
    target[at] = name === null ? versionTrusted : versionWithCaller;
    target[at + 1] = rows[this.#kind].number;
    setUint32BE(target, at + 2, highHalf(this.#requestId));
    setUint32BE(target, at + 6, lowHalf(this.#requestId));
    setCountBE(target, at + 10, Math.trunc(this.#wallMs));
    if (name !== null) {
      setCountBE(target, at + commandHeaderBytes, this.#authRevision);
      target[at + nameAt - 2] = name.length >>> 8;
      target[at + nameAt - 1] = name.length;
      if (name.length > 0) target.set(name, at + nameAt);
    }
    target.set(this.#body, at + this.length - this.#body.length);
  }
}

/** An entry's data in a buffer of its own; `body` is an encoding of the kind's request. */
export function encodeCommand(header: CommandHeader & { kind: CommandKind }, body: Uint8Array): Buffer {
  const command = new NewCommand(header.kind, header.requestId, header.wallMs, header.caller, body);
  const bytes = Buffer.allocUnsafe(command.length);
  command.copy(bytes, 0);
  return bytes;
}

/** Encodes the request of a command that was not received as bytes. */
export function encodeRequest<Kind extends CommandKind>(kind: Kind, request: CommandRequests[Kind]): Buffer {
  const codec: Codec<CommandRequests[Kind]> = rows[kind].codec;
  return codec.encode(request as Parameters<typeof codec.encode>[0]);
}

/** Only the request id, cheaply. Throws CommandError. */
export function requestIdOf(bytes: Uint8Array, start = 0, end: number = bytes.length): bigint {
  if (end - start < commandHeaderBytes) throw new CommandError(`truncated header (${end - start} bytes)`);
  return ofHalves(uint32BE(bytes, start + 2), uint32BE(bytes, start + 6));
}

/** Throws CommandError. The request's byte fields stay in `bytes`. */
export function decodeCommand(bytes: Uint8Array, start = 0, end: number = bytes.length): Command {
  const requestId = requestIdOf(bytes, start, end);
  const kind = kindByNumber[bytes[start + 1]!];
  if (kind === undefined) throw new CommandError(`unknown kind ${bytes[start + 1]}`);
  const wallMs = countBE(bytes, start + 10);
  const bodyAt = bodyStart(bytes, start, end);
  const caller = bytes[start] === versionTrusted ? undefined : decodeCaller(bytes, start, bodyAt);
  try {
    const request = rows[kind].codec.decode(bytes, kind === "txn" ? "reject" : "merge", bodyAt, end);
    return { kind, requestId, wallMs, caller, request, skipsResponse: undefined } as Command;
  } catch (cause) {
    if (!isAmbiguous(cause)) throw undecodable(kind, cause);
    return decodeAmbiguousTxn({ requestId, wallMs, caller }, bytes.subarray(bodyAt, end));
  }
}

function decodeAmbiguousTxn(header: CommandHeader, body: Uint8Array): CommandOf<"txn"> {
  try {
    const ambiguous = readAmbiguousTxn(body);
    return { ...header, kind: "txn", request: ambiguous.authorized, ambiguous };
  } catch (cause) {
    throw undecodable("txn", cause);
  }
}

function undecodable(kind: CommandKind, cause: unknown): CommandError {
  return new CommandError(`cannot decode request of kind ${kind}`, { cause });
}

function bodyStart(bytes: Uint8Array, start: number, end: number): number {
  if (bytes[start] === versionTrusted) return start + commandHeaderBytes;
  if (bytes[start] !== versionWithCaller) throw new CommandError(`unknown format version ${bytes[start]}`);
  const name = start + nameAt;
  const body = end < name ? name : name + ((bytes[name - 2]! << 8) | bytes[name - 1]!);
  if (end < body) throw new CommandError("truncated caller field");
  return body;
}

const anonymous: Caller = { user: null, authRevision: 0 };

function decodeCaller(bytes: Uint8Array, start: number, bodyAt: number): Caller {
  const user = bodyAt === start + nameAt ? null : asBuffer(bytes).toString("utf8", start + nameAt, bodyAt);
  const authRevision = countBE(bytes, start + commandHeaderBytes);
  return user === null && authRevision === 0 ? anonymous : { user, authRevision };
}
