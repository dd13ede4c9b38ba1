/** Runs the methods of an object that exists only on the leader, whichever agent received the command. */
import { AgentError, messageOf } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import { callLeader } from "../../../units/shell/call-leader.ts";
import { PeerHttpError } from "../../../units/shell/peer-http.ts";
import type { LeaderLocator, PeerHttp } from "../../../units/shell/ports.ts";
import { ServiceError, type ServiceErrorCode, type SpecLocation } from "../../spec/errors.ts";
import { type Controller, NotWrittenError } from "./controller.ts";

type Method = (...args: never[]) => Promise<unknown>;
type Methods<Operations> = { [Name in keyof Operations]: Method };

/** The body of the route that forwards commands, such as POST /argosy/v1/engine/services. */
export interface ForwardedCall {
  readonly operation: string;
  readonly args: readonly unknown[];
}

/** Its response. `elsewhere` means that nothing was done, so the call can be repeated. */
export type ForwardedResult =
  | { readonly result: unknown }
  | {
      readonly error: {
        readonly code: ServiceErrorCode;
        readonly message: string;
        readonly at?: SpecLocation;
      };
    }
  | { readonly elsewhere: true; readonly problem?: string };

export interface ForwardingModules {
  readonly clock: Clock;
  readonly leader: LeaderLocator;
  readonly http: PeerHttp;
}

/** Long enough for an election. */
const leaderWaitMs = 4000;
/** A deploy may have to wait for a registry, and then ask the hosts. */
const callTimeoutMs = { deploy: 40_000, other: 15_000 } as const;

/** Every public method of `Operations` is a command, and takes and returns JSON. */
export class LeaderCommands<Operations extends Methods<Operations>> {
  /** The last part of the forwarding route. */
  readonly #subject: string;
  readonly #modules: ForwardingModules;
  #own: { readonly controller: Controller; readonly open: () => Operations | Promise<Operations> } | null =
    null;

  constructor(subject: string, modules: ForwardingModules) {
    this.#subject = subject;
    this.#modules = modules;
  }

  /** Call it whenever this agent becomes the leader. `open` runs once, at the first use. */
  lead(controller: Controller, open: () => Operations | Promise<Operations>): void {
    let opened: Operations | Promise<Operations> | undefined;
    this.#own = { controller, open: () => (opened ??= open()) };
  }

  /** Null unless this agent leads. */
  async local(): Promise<Operations | null> {
    const own = this.#own;
    await own?.controller.ready;
    return own && !own.controller.isClosed ? own.open() : null;
  }

  /** Rejects with ServiceError. */
  async call<Name extends keyof Operations & string>(
    operation: Name,
    ...args: Parameters<Operations[Name]>
  ): Promise<Awaited<ReturnType<Operations[Name]>>> {
    const { leader, clock } = this.#modules;
    let problem = "the cluster has no leader; check agent status";
    const taken = (response: ForwardedResult) => {
      if (!("elsewhere" in response)) return response;
      problem = response.problem ?? problem;
      return null;
    };
    const response = await callLeader(leader, {
      locally: () => this.perform({ operation, args }).then(taken),
      remotely: (url) => this.#forward(url, { operation, args }).then(taken),
      wait: { clock, ms: leaderWaitMs },
    });
    if (!response) throw new ServiceError("services.unavailable", problem);
    if ("error" in response)
      throw new ServiceError(response.error.code, response.error.message, response.error.at);
    return response.result as Awaited<ReturnType<Operations[Name]>>;
  }

  /** Runs the call here if this agent leads. */
  async perform({ operation, args }: ForwardedCall): Promise<ForwardedResult> {
    const operations = await this.local();
    if (!operations) return { elsewhere: true };
    const prototype = Object.getPrototypeOf(operations) as object;
    const method =
      operation !== "constructor" && Object.getOwnPropertyDescriptor(prototype, operation)?.value;
    try {
      if (!method)
        throw new ServiceError(
          "services.unavailable",
          "the leader does not know this command; upgrade all servers",
        );
      return { result: await Reflect.apply(method, operations, args) };
    } catch (error) {
      if (error instanceof NotWrittenError) return { elsewhere: true, problem: error.message };
      if (error instanceof ServiceError) return { error: { ...error.detail, message: error.message } };
      if (!(error instanceof AgentError)) throw error;
      if (error.code === "kv.request-too-large")
        return {
          error: {
            code: "services.invalid",
            message: "the change exceeds the servers' --max-request-bytes; deploy fewer services at once",
          },
        };
      const message =
        error.code === "kv.no-space"
          ? "the store is full and rejects writes; run agent status for recovery steps"
          : `the store did not confirm the request (${error.message}); check agent status and agent service list`;
      return { error: { code: "services.unavailable", message } };
    }
  }

  async #forward(leaderUrl: string, call: ForwardedCall): Promise<ForwardedResult> {
    const url = `${leaderUrl.replace(/\/$/, "")}/argosy/v1/engine/${this.#subject}`;
    try {
      return (await this.#modules.http.request(url, {
        method: "POST",
        body: call,
        timeoutMs: callTimeoutMs[call.operation.startsWith("deploy") ? "deploy" : "other"],
      })) as ForwardedResult;
    } catch (error) {
      const isOld = error instanceof PeerHttpError && error.detail.status === 404;
      const message = isOld
        ? `the leader runs a release without ${this.#subject}; upgrade all servers`
        : `the leader did not respond (${messageOf(error)}); check agent service list and try again`;
      return { error: { code: "services.unavailable", message } };
    }
  }
}
