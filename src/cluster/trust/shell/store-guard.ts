/**
 * Keeps an agent from running anything as root for a store that others can write (core/open-ports.ts). A cluster created by `agent init`
 * needs no guard.
 *
 * Nothing that the store says can be trusted here, so each member is asked for its own ports, and a port that was found open counts until
 * that member says otherwise. A client that removes the member, or enables authentication with its own password, thus gains nothing.
 */
import { Instant } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { problemText } from "../../../base/problem.ts";
import { sleep } from "../../../base/sleep.ts";
import { isRemoteUrl } from "../../../host/urls.ts";
import { type OpenPort, openStoreProblem } from "../core/open-ports.ts";

export interface StoreMember {
  readonly id: string;
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  /** True if this server has a peer connection to it. */
  readonly isConnected?: boolean;
}

export interface StoreGuardOptions {
  readonly name: string;
  /** The operator accepts an open store. The other agents are still told of this one's ports. */
  readonly isAccepted: boolean;
  readonly clientAddresses: readonly string[];
  readonly peerAddresses: readonly string[];
  /** Set on a worker, which no member list names, so that it must tell the servers of its ports. */
  readonly announcesTo: readonly string[];
}

export interface StoreGuardModules {
  /** Whether a client of this agent can write without credentials. Null if the store cannot tell now. */
  readonly servesAnonymous: () => Promise<boolean | null>;
  /** True if authentication was enabled through this agent, by a client on this host or one with a certificate. */
  readonly isEnabledLocally: () => boolean;
  /** The other members. Null if the store cannot tell now. */
  readonly members: () => Promise<readonly StoreMember[] | null>;
  /** Sends `ports`, and resolves with the agent's own. `unsupported` if the server responds, but not to this. */
  readonly exchange: (url: string, ports: readonly OpenPort[]) => Promise<OpenPort[] | "unsupported" | null>;
  /** Whether the port serves a client without credentials. */
  readonly probe: (url: string, kind: "client" | "peer") => Promise<boolean>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** The units of one deploy share a check. */
const freshMs = 1000;
const retryMs = 500;
/** A client port that is silent for this long is behind a firewall, and counts as closed until it responds. */
const filteredMs = 15_000;
const announceMs = 5000;
const announcementMs = 3 * announceMs;
const announcementsMax = 1000;

const unchecked =
  "no unit is started until the store responds, and the client port of each running member has been checked";

export class StoreGuard {
  readonly #options: StoreGuardOptions;
  readonly #modules: StoreGuardModules;
  readonly #clientAddresses: string[];
  #clientPorts: "unknown" | "closed" | "client" | "was-client" = "unknown";
  /** By member ID. */
  readonly #ofMembers = new Map<string, readonly OpenPort[]>();
  /** By host and address. They only expire, because a request to withdraw one could be forged. */
  readonly #announced = new Map<string, { readonly port: OpenPort; readonly until: Instant }>();
  /** The members whose client port has responded. */
  readonly #reached = new Set<string>();
  /** When each of the others was first found running. */
  readonly #silentSince = new Map<string, Instant>();
  #hasMembers = false;
  #checking: Promise<void> | null = null;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #hasHeldBack = false;

  constructor(options: StoreGuardOptions, modules: StoreGuardModules) {
    this.#options = options;
    this.#modules = modules;
    this.#clientAddresses = [...options.clientAddresses];
  }

  /** For the sockets that systemd hands over. Call it before `watch`. */
  addClientAddresses(addresses: readonly string[]): void {
    this.#clientAddresses.push(...addresses);
  }

  /** Takes the first look before a client can change what there is to see. Resolves when the signal is aborted, or earlier. */
  async watch({ runsCommands }: { readonly runsCommands: boolean }): Promise<void> {
    const { clock, signal, exchange } = this.#modules;
    const { announcesTo, isAccepted } = this.#options;
    const pause = (ms: number): Promise<void> => sleep(clock, ms, signal);
    while (!signal.aborted) {
      await this.#checkOwnPorts();
      if (this.#clientPorts !== "unknown") break;
      await pause(retryMs);
    }
    if (runsCommands && !isAccepted && !signal.aborted) await this.#check();
    while (announcesTo.length > 0 && this.#clientAddresses.length > 0 && !signal.aborted) {
      await this.#checkOwnPorts();
      const ports = this.#ownPorts();
      if (ports.length > 0) await Promise.all(announcesTo.map((url) => exchange(url, ports)));
      await pause(announceMs);
    }
  }

  /** Why requests to start something are rejected, or null. */
  async refusal(): Promise<string | null> {
    if (this.#options.isAccepted) return null;
    await this.#check();
    return this.#problem();
  }

  /** Why this host must not run what the store says now, or null. Unlike `refusal`, it also objects while that is unknown. */
  async admit(): Promise<string | null> {
    if (this.#options.isAccepted) return null;
    const problem = await this.refusal();
    this.#hasHeldBack ||= problem !== null;
    return problem ?? (this.#isKnown() ? null : unchecked);
  }

  /** The result of the last check, if this host has held something back. */
  get problem(): string | null {
    return this.#hasHeldBack ? this.#problem() : null;
  }

  /** Notes the ports of a worker, and returns those of this agent and its workers. Null if they are not known yet. */
  async exchange(ports: readonly OpenPort[]): Promise<OpenPort[] | null> {
    const until = Instant(this.#modules.clock.now() + announcementMs);
    for (const port of ports) {
      const key = `${port.host} ${port.address}`;
      if (this.#announced.has(key) || this.#announced.size < announcementsMax)
        this.#announced.set(key, { port, until });
    }
    await this.#checkOwnPorts();
    return this.#clientPorts === "unknown" ? null : [...this.#ownPorts(), ...this.#workerPorts()];
  }

  #isKnown(): boolean {
    return this.#hasMembers && this.#clientPorts !== "unknown";
  }

  #problem(): string | null {
    const others = [...this.#ofMembers.values()].flat();
    const problem = openStoreProblem([...this.#ownPorts(), ...others, ...this.#workerPorts()]);
    return problem && problemText(problem);
  }

  #ownPorts(): OpenPort[] {
    const { name: host, peerAddresses } = this.#options;
    const peers = peerAddresses.map((address): OpenPort => ({ host, address, kind: "peer" }));
    const kind = this.#clientPorts;
    if (kind === "unknown" || kind === "closed") return peers;
    return [...this.#clientAddresses.map((address) => ({ host, address, kind })), ...peers];
  }

  #workerPorts(): OpenPort[] {
    const now = this.#modules.clock.now();
    for (const [key, { until }] of this.#announced) if (until <= now) this.#announced.delete(key);
    return [...this.#announced.values()].map(({ port }) => port);
  }

  async #check(): Promise<void> {
    const { clock } = this.#modules;
    await this.#checkOwnPorts();
    if (this.#hasMembers && clock.now() < this.#checkedAt + freshMs) return;
    this.#checking ??= this.#checkMembers().finally(() => {
      this.#checking = null;
      this.#checkedAt = clock.now();
    });
    await this.#checking;
  }

  async #checkOwnPorts(): Promise<void> {
    const { servesAnonymous, isEnabledLocally } = this.#modules;
    const isOpen = this.#clientAddresses.length > 0 && (await servesAnonymous());
    if (isOpen === null) return;
    const wasOpen = this.#clientPorts === "client" || this.#clientPorts === "was-client";
    if (isOpen) this.#clientPorts = "client";
    else this.#clientPorts = wasOpen && !isEnabledLocally() ? "was-client" : "closed";
  }

  async #checkMembers(): Promise<void> {
    const members = await this.#modules.members();
    if (members === null) return;
    await Promise.all(members.map((member) => this.#checkMember(member)));
    // A member that is down must not hold up a failover, but one that is only slow may be open.
    const awaited = members.filter(({ id, isConnected }) => isConnected && !this.#reached.has(id));
    const now = this.#modules.clock.now();
    for (const { id } of awaited) if (!this.#silentSince.has(id)) this.#silentSince.set(id, now);
    this.#hasMembers = awaited.every(({ id }) => now >= this.#silentSince.get(id)! + filteredMs);
  }

  async #checkMember({ id, name: host, clientUrls, peerUrls }: StoreMember): Promise<void> {
    const { exchange, probe } = this.#modules;
    const responses = await Promise.all(clientUrls.map((url) => exchange(url, [])));
    if (responses.some((response) => response !== null)) this.#reached.add(id);
    const reported = responses.filter((response) => Array.isArray(response));
    const isProbed = reported.length === 0 && responses.includes("unsupported");
    const check = async (url: string, kind: "client" | "peer"): Promise<OpenPort[]> => {
      const isOpen = (kind === "peer" && url.startsWith("http:")) || (isProbed && (await probe(url, kind)));
      return isOpen ? [{ host, address: new URL(url).host, kind }] : [];
    };
    const probed = await Promise.all([
      ...clientUrls.filter(isRemoteUrl).map((url) => check(url, "client")),
      ...peerUrls.filter(isRemoteUrl).map((url) => check(url, "peer")),
    ]);
    const found = [...reported, ...probed].flat();
    if (reported.length > 0 || found.length > 0) this.#ofMembers.set(id, found);
  }
}
