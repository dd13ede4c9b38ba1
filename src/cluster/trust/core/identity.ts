/** What a certificate of the cluster's CA says about its holder, and when it must be renewed. */
import type { HostRole } from "./records.ts";

export const certificateLifetimeMs: number = 90 * 86_400_000;

export interface Identity {
  readonly kind: HostRole | "credential" | "service";
  /** The name and ID of its record. */
  readonly name: string;
  readonly id: string;
  /** Of a service: the ID of the host that runs the replica. */
  readonly host?: string;
}

/** No credential can have such a name, and no password login can, because of the colon. */
const hostUserPrefix = "host:";
const serviceUserPrefix = "argosy:service:";

/** The store's user, which is also the certificate's common name. */
export function userOf({ kind, name }: Pick<Identity, "kind" | "name">): string {
  if (kind === "service") return serviceUserPrefix + name;
  return kind === "credential" ? name : hostUserPrefix + name;
}

export function hostNameOf(user: string | null | undefined): string | null {
  return user?.startsWith(hostUserPrefix) ? user.slice(hostUserPrefix.length) : null;
}

export function serviceNameOf(user: string | null | undefined): string | null {
  return user?.startsWith(serviceUserPrefix) ? user.slice(serviceUserPrefix.length) : null;
}

export function subjectOf(identity: Identity): {
  readonly organization: string;
  readonly commonName: string;
} {
  const { kind, id, host } = identity;
  return { organization: `argosy:${kind}:${id}${host ? `:${host}` : ""}`, commonName: userOf(identity) };
}

/** Reads a subject as Node prints it. Null if this CA would not have issued it. */
export function identityOf(subject: string): Identity | null {
  const service = /^O=argosy:service:([0-9a-f]+):([0-9a-f]+)\nCN=argosy:service:(.+)$/.exec(subject);
  if (service) return { kind: "service", name: service[3]!, id: service[1]!, host: service[2]! };
  // The IDs of old credentials may have a prefix.
  const [, kind, id, user] =
    /^O=argosy:(server|worker|credential):((?:limited-|restricted-|masked-)?[0-9a-f]+)\nCN=(.+)$/.exec(
      subject,
    ) ?? [];
  const name = kind === "credential" ? user : hostNameOf(user);
  return id && name ? { kind: kind as Identity["kind"], name, id } : null;
}

/** The only name that a worker's certificate is valid for. A worker chooses its address, so it could otherwise pose as a server. */
export function workerServerName(id: string): string {
  return `${id}.worker.argosy.invalid`;
}

/** Renewal starts after a third of the lifetime, so a host that was in contact can be offline for 60 days. */
export function isRenewalDue(
  certificate: { readonly from: number; readonly until: number },
  now: number,
): boolean {
  return now < certificate.from || now > certificate.from + (certificate.until - certificate.from) / 3;
}
