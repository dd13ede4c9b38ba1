/**
 * The text of a join token: `argosy1_` and, in base64url,
 *
 *     role (1)  count (1)  count x IPv4 address (4)  CA pin (32)  ID (6)  secret (16)  CRC-32C of all that (4)
 */
import { crc32c } from "../../../base/crc32c.ts";
import { TrustError } from "./errors.ts";
import { type RoleFields, type RoleName, roleFieldsOf, roleNameOf } from "./records.ts";

export interface JoinToken extends RoleFields {
  /** IPv4 addresses. */
  readonly servers: readonly string[];
  /** SHA-256 of the CA's public key. This field, `id` and `secret` are hexadecimal. */
  readonly pin: string;
  readonly id: string;
  readonly secret: string;
}

export const tokenIdBytes = 6;
export const tokenSecretBytes = 16;
const pinBytes = 32;
const serversMax = 5;
const prefix = "argosy1_";
const roles: readonly RoleName[] = ["server", "worker", "witness"];

export function formatToken(token: JoinToken): string {
  const servers = token.servers.slice(0, serversMax);
  const octets = servers.flatMap((address) => address.split(".").map(Number));
  const body = Buffer.concat([
    Buffer.of(roles.indexOf(roleNameOf(token)), servers.length, ...octets),
    Buffer.from(token.pin + token.id + token.secret, "hex"),
  ]);
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32BE(crc32c(0, body) >>> 0);
  return prefix + Buffer.concat([body, checksum]).toString("base64url");
}

/** Accepts what copying adds: line breaks, spaces, quotes and the words `agent join`. Never quotes the text in an error. Throws TrustError. */
export function parseToken(given: string): JoinToken {
  const text = given.replace(/^\s*(sudo\s+)?agent\s+join\s/, "").replace(/[\s"'`\u200b\u2018-\u201f]/g, "");
  if (!text.startsWith(prefix)) {
    const problem = /^argosy\d+_/.test(text)
      ? "the token was created by a newer release; upgrade this host"
      : `this is not a join token (tokens start with ${prefix}); create one on a server with agent token create`;
    throw new TrustError("trust.invalid", problem);
  }
  const bytes = Buffer.from(text.slice(prefix.length), "base64url");
  const [role = -1, count = 0] = bytes;
  const pinAt = 2 + 4 * count;
  const end = pinAt + pinBytes + tokenIdBytes + tokenSecretBytes;
  const isIntact =
    prefix + bytes.toString("base64url") === text &&
    bytes.length === end + 4 &&
    bytes.readUInt32BE(end) === crc32c(0, bytes, 0, end) >>> 0;
  if (!isIntact || count === 0 || roles[role] === undefined)
    throw new TrustError(
      "trust.invalid",
      "the token is mistyped or incomplete (checksum mismatch); copy it again",
    );
  return {
    ...roleFieldsOf(roles[role]),
    servers: Array.from({ length: count }, (_, at) => bytes.subarray(2 + 4 * at, 6 + 4 * at).join(".")),
    pin: bytes.toString("hex", pinAt, pinAt + pinBytes),
    id: bytes.toString("hex", pinAt + pinBytes, end - tokenSecretBytes),
    secret: bytes.toString("hex", end - tokenSecretBytes, end),
  };
}
