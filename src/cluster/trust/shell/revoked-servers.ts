/** A worker's copy of the list of removed servers. It is kept in a file, so that it applies from the start and without a leader. */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { checkServerName } from "../../../host/tls/client-tls.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import { identityOf, userOf } from "../core/identity.ts";
import { revokedServersMax } from "../core/records.ts";
import type { HostFiles } from "../host/host-files.ts";

export class RevokedServers {
  readonly #files: HostFiles;
  /** The ID in the certificate of each open connection. */
  readonly #open = new Map<Socket, string>();
  /** Oldest first. */
  #ids: readonly string[];
  #isSaved = true;

  /** Throws TrustError. */
  constructor(files: HostFiles) {
    this.#files = files;
    this.#ids = files.revokedServers();
  }

  /** Why the certificate, which the cluster's CA has signed, may not connect to this worker; null if it may. */
  admit(socket: Socket, certificate: X509Certificate): string | null {
    const problem = this.#problemOf(certificate);
    if (problem !== null || socket.destroyed) return problem;
    this.#open.set(socket, identityOf(certificate.subject)!.id);
    socket.once("close", () => this.#open.delete(socket));
    return null;
  }

  /** Also rejects removed servers, whose certificates stay valid for an address that a new server may have. */
  dialing(tls: Dialing): Dialing {
    return () => ({
      ...tls(),
      checkServerIdentity: (host, certificate) => {
        const problem = this.#problemOf(new X509Certificate(certificate.raw));
        return problem === null ? checkServerName(host, certificate) : new Error(problem);
      },
    });
  }

  /** Closes the connections of these servers before it saves the list. Rejects with TrustError. */
  async add(ids: readonly string[]): Promise<void> {
    const added = ids.filter((id) => !this.#ids.includes(id));
    if (added.length === 0 && this.#isSaved) return;
    this.#ids = [...this.#ids, ...added].slice(-revokedServersMax);
    for (const [socket, id] of this.#open) if (added.includes(id)) socket.destroy();
    this.#isSaved = false;
    await this.#files.writeRevokedServers(this.#ids);
    this.#isSaved = true;
  }

  #problemOf({ subject }: X509Certificate): string | null {
    const identity = identityOf(subject);
    if (identity?.kind !== "server") return "the certificate does not belong to a server";
    return this.#ids.includes(identity.id) ? `the certificate of ${userOf(identity)} has been revoked` : null;
  }
}
