/** Decides which certificates may connect to a server's ports, and closes the connections of those that are revoked. */

import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { AgentError } from "../../../base/errors.ts";
import type { HostStates } from "../../../units/core/host-record.ts";
import type { Consistency } from "../../records/update.ts";
import { type Identity, identityOf, userOf } from "../core/identity.ts";
import type { TrustState } from "../core/records.ts";
import { certificateIdsOf } from "../core/role-change.ts";
import type { RecordStore } from "./record-store.ts";

export interface ConnectionsStore {
  readonly records: RecordStore;
  readonly hasUser: (name: string) => boolean;
}

type Port = "client" | "peer";

export class Connections {
  readonly #open = new Map<Socket, { readonly identity: Identity; readonly port: Port }>();
  /** Null while the server is opening: its peer port listens before the store can be read. */
  #store: ConnectionsStore | null = null;
  /** A copy of the deny list. The peer port must not wait for the store, which a joining member receives through that port. */
  #revoked: ReadonlySet<string> = new Set();
  #hostStates: HostStates["hosts"] = [];

  attach(store: ConnectionsStore): void {
    this.#store = store;
    void this.closeRevoked();
  }

  /** A member that is cut off must lose its lock, so that its database elects another. */
  cutOff({ hosts }: HostStates): void {
    this.#hostStates = hosts.filter(({ fault }) => fault?.cutOff.length);
    if (this.#hostStates.length > 0) void this.closeRevoked();
  }

  #isCutOff({ kind, name, host }: Identity, hosts: TrustState["hosts"]): boolean {
    const machine = kind === "service" && hosts.find(({ id }) => id === host)?.machineId;
    const cutOff = this.#hostStates.find(({ id }) => id === machine)?.fault?.cutOff;
    return cutOff?.some(({ service }) => service === name) ?? false;
  }

  /** Why the certificate, which the cluster's CA has signed, may not use the port; null if it may. */
  async admit(port: Port, socket: Socket, certificate: X509Certificate): Promise<string | null> {
    const identity = identityOf(certificate.subject);
    if (identity === null) return "the certificate names no host or credentials of this cluster";
    const user = userOf(identity);
    if (port === "peer" && identity.kind !== "server") return `${user} is not a server`;
    try {
      const isValid = port === "peer" ? !this.#revoked.has(identity.id) : await this.#hasRecord(identity);
      if (!isValid) return `the certificate of ${user} has been revoked`;
      if (socket.destroyed) return "the client closed the connection";
      this.#open.set(socket, { identity, port });
      socket.once("close", () => this.#open.delete(socket));
      // A revocation during the lookup did not find this connection yet.
      if (port === "client" && !(await this.#isCurrent(identity, "local")))
        return `the certificate of ${user} has been revoked`;
      if (
        identity.kind === "service" &&
        this.#isCutOff(identity, await this.#store!.records.list("hosts", "local"))
      )
        return `${user} is cut off, because its host is faulty`;
      return null;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return `cannot check the certificate of ${user}: ${error.message}`;
    }
  }

  /** Call it whenever the records may have changed. */
  async closeRevoked(): Promise<void> {
    // Connections that are admitted while the state is read may rest on newer records.
    const earlier = [...this.#open];
    let state: TrustState;
    try {
      state = await this.#store!.records.state("local");
    } catch (error) {
      if (error instanceof AgentError) return;
      throw error;
    }
    this.#revoked = new Set([...this.#revoked, ...state.revoked.map(({ id }) => id)]);
    const current = new Set([
      ...state.hosts.flatMap(certificateIdsOf),
      ...[...state.credentials, ...state.services].map(({ id }) => id),
    ]);
    const hosts = new Set(state.hosts.map(({ id }) => id));
    const isCurrent = ({ id, host }: Identity): boolean =>
      current.has(id) && (host === undefined || hosts.has(host));
    for (const [socket, { identity, port }] of earlier)
      if (port === "client" && (!isCurrent(identity) || this.#isCutOff(identity, state.hosts)))
        socket.destroy();
    for (const [socket, { identity }] of this.#open) if (this.#revoked.has(identity.id)) socket.destroy();
  }

  /** On a miss this server may only be behind, so it asks again with a quorum. */
  async #hasRecord(identity: Identity): Promise<boolean> {
    const isKnown = this.#store!.hasUser(userOf(identity)) && (await this.#isCurrent(identity, "local"));
    return isKnown || this.#isCurrent(identity, "linearizable");
  }

  async #isCurrent({ kind, name, id, host }: Identity, consistency: Consistency): Promise<boolean> {
    const { records } = this.#store!;
    if (kind === "service")
      return (
        (await records.get("services", name, consistency))?.id === id &&
        (await records.list("hosts", consistency)).some((each) => each.id === host)
      );
    if (kind === "credential") return (await records.get("credentials", name, consistency))?.id === id;
    const record = await records.get("hosts", name, consistency);
    return record !== undefined && certificateIdsOf(record).includes(id);
  }
}
