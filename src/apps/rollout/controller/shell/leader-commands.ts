/**
 * Runs the methods of an object that exists only on the leader, whichever agent received the command.
 *
 * Across a change of leader, a command is repeated if it was never sent, or if the leader responds that it did nothing. After any other
 * failure it may have run, so only reads and idempotent commands are repeated.
 */

import { AgentError, messageOf } from "../../../../base/errors.ts";
import { type Lazy, lazy } from "../../../../base/lazy.ts";
import type { Clock } from "../../../../base/ports.ts";
import { repeat } from "../../../../base/repeat.ts";
import {
  ServiceError,
  type ServiceErrorCode,
  type SpecLocation,
  unavailable,
} from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { callLeader } from "../../../../units/shell/call-leader.ts";
import { PeerHttpError } from "../../../../units/shell/peer-http.ts";
import type { LeaderLocator, PeerHttp } from "../../../../units/shell/ports.ts";
import { type Controller, NotWrittenError } from "./controller.ts";

type Method = (...args: never[]) => Promise<unknown>;
type CommandName<Operations> = {
  [Name in keyof Operations]: Operations[Name] extends Method ? Name : never;
}[keyof Operations] &
  string;
type ResultOf<Command> = Awaited<ReturnType<Extract<Command, Method>>>;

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

/** The command that a call runs, also if it is wrapped in `confined`. */
export function commandOf(call: ForwardedCall | null): string {
  const command = call?.operation === "confined" ? call.args[1] : call?.operation;
  return typeof command === "string" ? command : "";
}

/** By subject, the commands that change nothing. */
export const readCommands: Readonly<Record<string, readonly unknown[]>> = {
  services: [
    "list",
    "status",
    "history",
    "explain",
    "replicasOn",
    "removalProblem",
    "usersOfSecret",
    "checkSecret",
    "watch",
    "projects",
    "project",
    "previewRollback",
    "previewProjectRollback",
    "planScale",
    "planRollback",
    "planReleaseRollback",
  ],
  operations: ["list", "watch"],
  hosts: ["settings"],
  reboots: ["drains"],
  volumes: ["list", "status", "restorePoints"],
  backups: ["status", "job", "watch", "list", "loadErrors"],
  routes: ["list", "settings"],
  certificates: ["list", "ca"],
  alerts: ["problems", "overview", "list"],
};

/** A deploy is not one of these: if the first was rolled back, a second would run its jobs again. */
const idempotentCommands: typeof readCommands = {
  services: ["scale"],
  volumes: ["handOver"],
  backups: ["disable"],
  routes: ["configure"],
};

const leaderCheckMs = 250;
/** A deploy may have to wait for a registry, and then ask the hosts. */
const callTimeoutMs = { deploy: 40_000, other: 15_000 } as const;

/** Every public method of `Operations` is a command, and takes and returns JSON. */
export class LeaderCommands<Operations extends object> {
  /** The last part of the forwarding route. */
  readonly #subject: string;
  readonly #modules: ForwardingModules;
  #own: { readonly controller: Controller; readonly open: Lazy<Operations> } | null = null;

  constructor(subject: string, modules: ForwardingModules) {
    this.#subject = subject;
    this.#modules = modules;
  }

  /** Call it whenever this agent becomes the leader. `open` runs once, at the first use. */
  lead(controller: Controller, open: () => Operations | Promise<Operations>): void {
    this.#own = { controller, open: lazy(async () => open()) };
  }

  /** True if this agent leads and `open` has run. */
  get isOpen(): boolean {
    return this.#own?.open.opened !== undefined && !this.#own.controller.isClosed;
  }

  /** Null unless this agent leads. */
  async local(): Promise<Operations | null> {
    const own = this.#own;
    await own?.controller.ready;
    return own && !own.controller.isClosed ? own.open() : null;
  }

  /** Runs commands within a deployer's grant. */
  within(grant: Grant | undefined): Pick<LeaderCommands<Operations>, "call"> {
    if (!grant) return this;
    const call = this.call.bind(this) as (...command: unknown[]) => Promise<never>;
    return { call: (operation, ...args) => call("confined", grant, operation, args) };
  }

  /** Rejects with ServiceError. */
  async call<Name extends CommandName<Operations>>(
    operation: Name,
    ...args: Parameters<Extract<Operations[Name], Method>>
  ): Promise<ResultOf<Operations[Name]>> {
    const { leader, clock } = this.#modules;
    let problem: string | undefined;
    const isRepeatable = [readCommands, idempotentCommands].some((table) =>
      table[this.#subject]?.includes(commandOf({ operation, args })),
    );
    const attempt = async (url: string | null) => {
      const call = { operation, args };
      const response = await (url === null ? this.perform(call) : this.#forward(url, call, isRepeatable));
      if ("elsewhere" in response) {
        problem = response.problem;
        return null;
      }
      const isUnavailable = "error" in response && response.error.code === "services.unavailable";
      return isUnavailable && isRepeatable && !(await this.#leads(url)) ? null : response;
    };
    const response = await callLeader(leader, {
      locally: () => attempt(null),
      remotely: attempt,
      clock,
    });
    if (!response) {
      const cause = (await leader.leader()) && problem;
      throw new ServiceError(
        "services.unavailable",
        cause ?? "the cluster has no leader; check agent status",
      );
    }
    if ("error" in response)
      throw new ServiceError(response.error.code, response.error.message, response.error.at);
    return response.result as ResultOf<Operations[Name]>;
  }

  /** Runs the call here if this agent leads. */
  async perform({ operation, args }: ForwardedCall): Promise<ForwardedResult> {
    try {
      const controller = this.#own?.controller;
      if (controller?.migrationError && !controller.isClosed) throw controller.migrationError;
      const operations = await this.local();
      if (!operations) return { elsewhere: true };
      const prototype = Object.getPrototypeOf(operations) as object;
      const method =
        operation !== "constructor" && Object.getOwnPropertyDescriptor(prototype, operation)?.value;
      if (!method) throw unavailable("the leader does not know this command; upgrade all servers");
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

  /** Null stands for this agent. */
  async #leads(url: string | null): Promise<boolean> {
    const leader = await this.#modules.leader.leader().catch(() => null);
    return url === null ? leader?.self === true : leader?.url === url;
  }

  async #forward(leaderUrl: string, call: ForwardedCall, isRepeatable: boolean): Promise<ForwardedResult> {
    const url = `${leaderUrl.replace(/\/$/, "")}/argosy/v1/engine/${this.#subject}`;
    // A leader that has lost power neither responds nor resets the connection.
    const deposed = new AbortController();
    const stopChecking = repeat(this.#modules.clock, leaderCheckMs, () => {
      // Only a successor proves that a sent write cannot take effect later, after the user's next command.
      const isWrite = idempotentCommands[this.#subject]?.includes(commandOf(call));
      void this.#modules.leader.leader().then(
        (leader) => (leader ? leader.url !== leaderUrl : !isWrite) && deposed.abort(),
        () => {},
      );
    });
    try {
      return (await this.#modules.http.request(url, {
        method: "POST",
        body: call,
        signal: deposed.signal,
        atMostOnce: !isRepeatable,
        isLongPoll: commandOf(call) === "watch",
        timeoutMs: callTimeoutMs[commandOf(call) === "deploy" ? "deploy" : "other"],
      })) as ForwardedResult;
    } catch (error) {
      const { status = null, isUnsent = false } = error instanceof PeerHttpError ? error.detail : {};
      const problem = `the leader did not respond (${messageOf(error)})`;
      if (isUnsent || (isRepeatable && (status === null || status === 503)))
        return { elsewhere: true, problem: `${problem}; check agent status` };
      const message =
        status === 404
          ? `the leader does not serve ${this.#subject}; run agent status to compare the servers`
          : `${problem}; the command may have run, so check agent events before you try again`;
      return { error: { code: "services.unavailable", message } };
    } finally {
      stopChecking();
    }
  }
}
