/** Decides which certificates may connect to a server's ports, and closes the connections of those that are revoked. */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { AgentError } from "../../base/errors.ts";
import { type Identity, identityOf, userOf } from "../core/identity.ts";
import type { Consistency, RecordStore } from "./record-store.ts";

export interface ConnectionsStore {
  readonly records: RecordStore;
  readonly hasUser: (name: string) => boolean;
}

type Port = "client" | "peer";

export class Connections {
  readonly #open = new Map<Socket, { readonly identity: Identity; readonly port: Port }>();
  /** Null while the server is opening: its peer port listens before the store can be read. */
  #store: ConnectionsStore | null = null;

  /** Also applies the store's revocations to the connections that came before it. */
  attach(store: ConnectionsStore): void {
    this.#store = store;
    void this.closeRevoked();
  }

  /** Why the certificate, which the cluster's CA has signed, may not use the port; null if it may. */
  async admit(port: Port, socket: Socket, certificate: X509Certificate): Promise<string | null> {
    const identity = identityOf(certificate.subject);
    if (identity === null) return "the certificate names no host or credentials of this cluster";
    const user = userOf(identity);
    if (port === "peer" && identity.kind !== "server") return `${user} is not a server`;
    if (socket.destroyed) return "the client closed the connection";
    const entry = { identity, port };
    const isValid = async (consistency: Consistency): Promise<boolean> => {
      const valid = await this.#isValid(identity, port, consistency);
      if (valid && !socket.destroyed) this.#open.set(socket, entry);
      // A revocation during the first lookup did not find this connection yet.
      return valid && (await this.#isValid(identity, port, "local"));
    };
    socket.once("close", () => this.#open.delete(socket));
    try {
      const isKnown = port === "peer" || this.#store?.hasUser(user) === true;
      if (isKnown && (await isValid("local"))) return null;
      // This server may not have applied a new record yet.
      if (port === "client" && (await isValid("linearizable"))) return null;
      return `the certificate of ${user} has been revoked`;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return `cannot check the certificate of ${user}: ${error.message}`;
    }
  }

  /** Call it whenever the records may have changed. */
  async closeRevoked(): Promise<void> {
    const groups = Map.groupBy(this.#open, ([, { identity, port }]) => `${port} ${identity.id}`);
    for (const connections of groups.values()) {
      const [, { identity, port }] = connections[0]!;
      const isValid = await this.#isValid(identity, port, "local").catch((error: unknown) => {
        if (error instanceof AgentError) return true;
        throw error;
      });
      if (!isValid) for (const [socket] of connections) socket.destroy();
    }
  }

  async #isValid({ kind, name, id }: Identity, port: Port, consistency: Consistency): Promise<boolean> {
    const records = this.#store?.records;
    if (port === "client")
      return (
        (await records?.get(kind === "credential" ? "credentials" : "hosts", name, consistency))?.id === id
      );
    // A member must reach its peers to load or repair its store, so an unreadable deny list does not lock them out.
    return !(await records?.get("revoked", id, "local").catch(() => undefined));
  }
}
