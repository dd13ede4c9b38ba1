/** The schemas of the types in core/messages.ts. */

import { grantFields } from "../../../host/routes/schema/grant.ts";
import {
  choice,
  flag,
  integer,
  list,
  machineId,
  nullable,
  number,
  object,
  optional,
  type PropertiesOf,
  type Schema,
  text,
  time,
  view,
  where,
} from "../../../host/routes/schema/schema.ts";
import { certificateLifetimeMs } from "../core/identity.ts";
import type { JoinRequest } from "../core/join.ts";
import type {
  AuthorityView,
  CredentialView,
  Hello,
  HostView,
  Issued,
  Joined,
  TokenView,
} from "../core/messages.ts";
import { sshKeyBytesMax } from "../core/ssh-access.ts";
import type { IssuedCredential } from "../shell/credentials.ts";

export const hourMs = 3_600_000;

export function ttl(fallbackMs: number, daysMax: number): Schema<number | undefined> {
  return where(
    optional(number(fallbackMs, `Lifetime in milliseconds; the default is ${fallbackMs / hourMs} h`)),
    {
      minimum: 1000,
      maximum: daysMax * 24 * hourMs,
      "x-error": `the TTL must be between 1s and ${daysMax * 24}h`,
    },
  );
}

function roleField<const Role extends string>(...roles: Role[]): Schema<Role> {
  return where(choice(...roles), {
    "x-error": `the request field "role" must be one of ${roles.join(", ")}`,
  });
}

const pem = (label: string) => text(`-----BEGIN ${label}-----\n...\n-----END ${label}-----\n`, "PEM");
const certificate = pem("CERTIFICATE");
const publicKey = where(pem("PUBLIC KEY"), { minLength: 1, maxLength: 1000 });
const hostRole = roleField("server", "worker");
export const roleName = roleField("server", "worker", "witness");
export const isWitness = optional(flag(true, "Present for a server that only votes")) as Schema<
  true | undefined
>;
export const credentialRole = roleField(
  "admin",
  "operator",
  "viewer",
  "application",
  "existing",
  "deployer",
  "metrics",
);
const { blocksLinkLocal: _blocksLinkLocal, ...requestedFields } = grantFields;
export const grantRequest = {
  ...requestedFields,
  allowLinkLocal: optional(flag(false, "Let the deployer's containers connect to link-local addresses")),
};
export const prefix = optional(text("/shop/", "The keys that an application may use"));
const sshKey = where(
  optional(text("ssh-ed25519 AAAA...", "May reach the API over ssh, as the user argosy-api")),
  { maxLength: sshKeyBytesMax },
);
export const signing = { publicKey, sshKey, ttlMs: ttl(certificateLifetimeMs, 3650) };
const cluster = text("3f9a1c0b7d2e4f68", "Cluster ID");
const hex32 = "0123456789abcdef".repeat(2);

const caRetired = optional(flag(true, "Present if it is no longer valid because its CA was retired"));
const tokenFields: PropertiesOf<TokenView> = {
  caRetired,
  id: text("4be0643f1d98"),
  role: hostRole,
  isWitness,
  expires: time,
  createdBy: text("root"),
  usedBy: nullable(text("h2", "The host that used a server token")),
};
const credentialFields: PropertiesOf<CredentialView> = {
  caRetired,
  name: text("alice"),
  role: credentialRole,
  prefix,
  sshKey,
  hidesValues: optional(flag(true, "True for every viewer")),
  ...grantFields,
  expires: time,
};
const issued: PropertiesOf<Issued> = {
  certificate,
  authorities: list(certificate, "The CAs to trust, the current one first"),
  servers: list(text("https://192.0.2.1:2379")),
};
export const issuedCredential = view<IssuedCredential>("IssuedCredential", {
  ...credentialFields,
  ...issued,
});
export const authority = view<AuthorityView>("CertificateAuthority", {
  pin: text(hex32.repeat(2), "The hash by which join tokens identify the CA"),
  certificate,
  expires: time,
  usersOfPrevious: nullable(list(text("h2"), "Null unless the previous CA is still trusted")),
  rotatingRecoveryKey: flag(false, "True while the previous recovery key still decrypts data in the store"),
  exposed: optional(flag(false, "True while a key that a demoted server has known is yet to be replaced")),
  hasUnsavedRecoveryKey: optional(flag(false, "True until an admin has been given the new recovery key")),
});

export const token = view<TokenView>("Token", tokenFields);
export const newToken = view<TokenView & { token: string }>("NewToken", {
  ...tokenFields,
  token: text("...", "The argument of `agent join`; returned only once"),
});
export const credential = view<CredentialView>("Credential", credentialFields);
export const recoveryKey = object({ key: text(hex32.repeat(2)) });

export const hostFields: PropertiesOf<HostView> = {
  name: text("h1"),
  role: choice("server", "worker"),
  isWitness,
  address: text("192.0.2.1"),
  machineId,
  version: text("1.2.3"),
  state: choice("up", "down", "joining", "unknown"),
  lastContactMs: nullable(number(420, "Time since the leader last had contact with the host")),
  roleChange: optional(
    object({
      role: choice("server", "worker"),
      problem: optional(text("...", "Why the host has declined the role")),
    }),
  ),
};
export const host: Schema<HostView> = object(hostFields, "Host");

export const hello = view<Hello>("JoinHello", {
  cluster,
  authorities: issued.authorities,
  time,
  encrypted: optional(flag(false)),
});

export const joinRequest = view<JoinRequest>("JoinRequest", {
  token: tokenFields.id,
  secret: text(hex32),
  attempt: text(hex32, "A random value that lets only this host repeat the request"),
  name: text("h2"),
  address: text("192.0.2.2"),
  machineId,
  version: text("1.2.3"),
  knownFormat: optional(integer(5, "The highest cluster format that the host knows")),
  publicKey,
  certificate: optional(certificate),
  signature: optional(text("MEUCIQ...", "By the key of `certificate`; lets a worker replace its own record")),
  allowsUnencrypted: optional(flag(false, "Accepts an unencrypted overlay over public addresses")),
});

export const joined = view<Joined>("Joined", {
  ...issued,
  cluster,
  role: hostRole,
  clusterKey: optional(text(hex32.repeat(2), "Only for a server")),
});
