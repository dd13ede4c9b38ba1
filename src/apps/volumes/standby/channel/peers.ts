/** The calls of ../shell/peer-ports.ts: both their ends, and the validation in between. */
import { unlessAborted } from "../../../../base/unless-aborted.ts";
import { unavailable } from "../../../spec/errors.ts";
import { checkedPeerRequest, checkedPeerResult } from "../../host/requests.ts";
import type { GateRequest, GrantRequest, PeerCalls, PeerHandlers } from "../shell/peer-ports.ts";
import { Channel, type ChannelModules } from "./channel.ts";

export interface PeersModules extends Pick<ChannelModules, "findHost"> {
  readonly handlers: () => Promise<PeerHandlers>;
}

export class Peers implements PeerCalls {
  readonly channel: Channel;
  readonly #machineId: string;
  readonly #modules: PeersModules;

  constructor(options: { machineId: string; sweepMs?: number }, modules: PeersModules) {
    this.#machineId = options.machineId;
    this.#modules = modules;
    this.channel = new Channel(options, {
      findHost: modules.findHost,
      serve: (method, request) => this.#serve(method, request),
    });
  }

  async grant(standby: string, request: GrantRequest, signal: AbortSignal): Promise<number> {
    return checkedPeerResult("grant", await this.#call(standby, "grant", request, signal));
  }

  async confirmWrites(primary: string, request: GateRequest, signal: AbortSignal): Promise<void> {
    checkedPeerResult("confirm-writes", await this.#call(primary, "confirm-writes", request, signal));
  }

  async copy(): Promise<boolean> {
    throw unavailable("this release has no direct rounds");
  }

  #call(machine: string, method: string, request: object, signal: AbortSignal): Promise<unknown> {
    if (machine === this.#machineId) return unlessAborted(this.#serve(method, request), signal);
    return this.channel.call(machine, method, { method, request, signal });
  }

  async #serve(method: string, request: unknown): Promise<unknown> {
    const handlers = await this.#modules.handlers();
    switch (method) {
      case "grant":
        return Math.floor(await handlers.grant(checkedPeerRequest(method, request)));
      case "confirm-writes":
        return handlers.confirmWrites(checkedPeerRequest(method, request)).then(() => true);
      default:
        throw unavailable("unknown call; upgrade this host");
    }
  }
}
