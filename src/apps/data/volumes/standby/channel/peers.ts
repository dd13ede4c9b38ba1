/** The calls of ../shell/peer-ports.ts: both their ends, and the validation in between. */
import { messageOf } from "../../../../../base/errors.ts";
import type { Logger } from "../../../../../base/ports.ts";
import { unlessAborted } from "../../../../../base/unless-aborted.ts";
import { conflict, ServiceError, unavailable } from "../../../../../cluster/records/core/service-error.ts";
import { checkedPeerRequest, checkedPeerResult, type PeerRequestOf } from "../../host/requests.ts";
import { asServiceError, type Call } from "../../host/respond.ts";
import type { CallStandby, DirectRounds, RoundMethod } from "../host/direct-rounds.ts";
import type {
  GateRequest,
  GrantRequest,
  PeerCalls,
  PeerHandlers,
  RoundRequest,
} from "../shell/peer-ports.ts";
import { Channel, type ChannelModules } from "./channel.ts";

export interface PeersModules extends Pick<ChannelModules, "findHost"> {
  readonly handlers: () => Promise<PeerHandlers>;
  readonly rounds: () => Promise<DirectRounds>;
  readonly logger: Logger;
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
      serve: (...call) => this.#serve(...call),
    });
  }

  async grant(standby: string, request: GrantRequest, signal: AbortSignal): Promise<number> {
    return checkedPeerResult("grant", await this.#call(standby, "grant", request, signal));
  }

  async confirmWrites(primary: string, request: GateRequest, signal: AbortSignal): Promise<void> {
    checkedPeerResult("confirm-writes", await this.#call(primary, "confirm-writes", request, signal));
  }

  async copy(standby: string, request: RoundRequest, signal: AbortSignal): Promise<boolean> {
    const callStandby: CallStandby = async (method, each, upload) => {
      const outgoing = { method, request: each, signal, upload };
      return checkedPeerResult(
        method,
        await this.channel.call(standby, `round ${request.project}`, outgoing),
      );
    };
    try {
      if (standby === this.#machineId) throw conflict("a host cannot be its own standby");
      return await (await this.#modules.rounds()).copy(request, callStandby);
    } catch (error) {
      signal.throwIfAborted();
      throw this.#logged(error);
    }
  }

  #call(machine: string, method: string, request: object, signal: AbortSignal): Promise<unknown> {
    if (machine === this.#machineId) return unlessAborted(this.#serve(method, request, { signal }), signal);
    return this.channel.call(machine, method, { method, request, signal });
  }

  async #serve(method: string, request: unknown, call: Call): Promise<unknown> {
    const handlers = await this.#modules.handlers();
    const inRound = async <Name extends RoundMethod>(
      name: Name,
      work: (rounds: DirectRounds, checked: PeerRequestOf<Name>) => Promise<unknown>,
    ): Promise<unknown> => {
      const checked = checkedPeerRequest(name, request);
      const assertAccepted = (): void => {
        if (!handlers.accepts(checked.project, checked.key))
          throw conflict(`it takes no rounds of ${checked.project} from this host`);
      };
      assertAccepted();
      const result = await work(await this.#modules.rounds(), checked).catch((error: unknown) => {
        throw call.signal.aborted ? error : this.#logged(error);
      });
      assertAccepted();
      return result ?? true;
    };
    switch (method) {
      case "round-begin":
        return inRound(method, (rounds, { project }) => rounds.begin(project));
      case "round-send":
        return inRound(method, (rounds, checked) => rounds.receive(checked, call));
      case "round-confirm":
        return inRound(method, async (rounds, checked) => rounds.confirm(checked));
      case "grant":
        return Math.floor(await handlers.grant(checkedPeerRequest(method, request)));
      case "confirm-writes":
        return handlers.confirmWrites(checkedPeerRequest(method, request)).then(() => true);
      default:
        throw unavailable("unknown call; upgrade this host");
    }
  }

  /** Only the text of a ServiceError may leave this host. */
  #logged(error: unknown): ServiceError {
    if (!(error instanceof ServiceError))
      this.#modules.logger.warn({ problem: messageOf(error) }, "direct round failed");
    return asServiceError(error);
  }
}
