/**
 * Runs the commands of one subsystem on the leader, whichever agent received them (host/routes/core/leader-command.ts).
 *
 * Across a change of leader, a command is repeated if it was never sent, or if the leader responds that it did nothing. After any other
 * failure it may have run, so only reads and idempotent commands are repeated.
 */
import { AgentError } from "../../../../base/errors.ts";
import { formats } from "../../../../base/format.ts";
import { type Lazy, lazy } from "../../../../base/lazy.ts";
import {
  callMethod,
  previousSubject,
  remoteMethods,
  type UnwrappedCall,
} from "../../../../base/previous-release/forwarded-commands.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import {
  type CommandRequest,
  effectOf,
  type LeaderCommand,
} from "../../../../host/routes/core/leader-command.ts";
import { callLeader } from "../../../../units/shell/call-leader.ts";
import { forbidden } from "../../../spec/model/grant.ts";
import { type Controller, NotWrittenError } from "./controller.ts";
import { type Forwarded, type ForwardedResult, type ForwardingModules, forward } from "./forward.ts";

/** The body of the route that forwards commands, such as POST /argosy/v1/engine/services. */
export interface ForwardedCommand {
  /** The key of its declaration. */
  readonly command: string;
  readonly request: CommandRequest;
}

export interface Subject<Target> {
  /** The last part of the route that forwards its commands. */
  readonly name: string;
  /** The target as a deployer may use it. Without this, each command must apply the request's grant itself. */
  readonly confine?: (target: Target, grant: Grant) => Partial<Target>;
}

export function unknownCommand(): ServiceError {
  return unavailable("the leader does not know this command; upgrade all servers");
}

/** `Target` is the object that the subsystem keeps on the leader. */
export class LeaderCommands<Target extends object> {
  readonly #subject: Subject<Target>;
  readonly #modules: ForwardingModules;
  #own: { readonly controller: Controller; readonly open: Lazy<Target> } | null = null;

  constructor(subject: Subject<Target>, modules: ForwardingModules) {
    this.#subject = subject;
    this.#modules = modules;
  }

  /** Call it whenever this agent becomes the leader. `open` runs once, at the first use. */
  lead(controller: Controller, open: () => Target | Promise<Target>): void {
    this.#own = { controller, open: lazy(async () => open()) };
  }

  /** True if this agent leads and `open` has run. */
  get isOpen(): boolean {
    return this.#own?.open.opened !== undefined && !this.#own.controller.isClosed;
  }

  /** Null unless this agent leads. */
  async local(): Promise<Target | null> {
    const own = this.#own;
    await own?.controller.ready;
    return own && !own.controller.isClosed ? own.open() : null;
  }

  /** Runs a command on the leader. Rejects with ServiceError. */
  async send<Request extends CommandRequest, Result>(
    command: LeaderCommand<Target, Request, Result>,
    request: NoInfer<Request>,
  ): Promise<Result> {
    const { leader, clock } = this.#modules;
    const isRepeatable = effectOf(command, request) !== "change";
    let problem: string | undefined;
    const attempt = async (url: string | null) => {
      const response = await (url === null
        ? this.run(command, request)
        : this.#forward(url, command, request));
      if ("elsewhere" in response) {
        problem = response.problem;
        return null;
      }
      const isUnavailable = "error" in response && response.error.code === "services.unavailable";
      return isUnavailable && isRepeatable && !(await this.#leads(url)) ? null : response;
    };
    const response = await callLeader(leader, { locally: () => attempt(null), remotely: attempt, clock });
    if (!response) {
      const cause = (await leader.leader()) && problem;
      throw unavailable(cause ?? "the cluster has no leader; check agent status");
    }
    if ("error" in response)
      throw new ServiceError(response.error.code, response.error.message, response.error.at);
    return response.result as Result;
  }

  /** Runs a command here if this agent leads. */
  run(command: LeaderCommand<Target>, request: CommandRequest): Promise<ForwardedResult> {
    const { grant } = request;
    return this.#withTarget(grant, (target) => {
      if (grant && !command.roles.includes("deployer"))
        throw forbidden("this command needs the operator role");
      return command.onLeader(request as never, target);
    });
  }

  /** The same for a call in the form of the previous release. */
  runMethod(call: UnwrappedCall): Promise<ForwardedResult> {
    return this.#withTarget(call.grant as Grant | undefined, (target) => {
      const result = call.grant && !this.#subject.confine ? null : callMethod(target, call);
      if (result === null) throw unknownCommand();
      return result;
    });
  }

  async #withTarget(
    grant: Grant | undefined,
    work: (target: Target) => Promise<unknown>,
  ): Promise<ForwardedResult> {
    try {
      const controller = this.#own?.controller;
      if (controller?.migrationError && !controller.isClosed) throw controller.migrationError;
      const target = await this.local();
      if (!target) return { elsewhere: true };
      const { confine } = this.#subject;
      return { result: await work(grant && confine ? (confine(target, grant) as Target) : target) };
    } catch (error) {
      return resultOfFailure(error);
    }
  }

  /** Null stands for this agent. */
  async #leads(url: string | null): Promise<boolean> {
    const leader = await this.#modules.leader.leader().catch(() => null);
    return url === null ? leader?.self === true : leader?.url === url;
  }

  #forward(
    leaderUrl: string,
    command: LeaderCommand<Target>,
    request: CommandRequest,
  ): Promise<ForwardedResult> {
    const { timeoutMs, isLongPoll } = command;
    const effect = effectOf(command, request);
    const forwarded: Forwarded = { leaderUrl, subject: this.#subject.name, effect, timeoutMs, isLongPoll };
    if (this.#modules.format() < formats.forwardedRequests)
      return this.#forwardMethods(forwarded, command, request);
    const body: ForwardedCommand = { command: command.key, request };
    return forward(forwarded, body, this.#modules);
  }

  /** For a leader of the previous release: runs the command here, and forwards each call that it makes. The first failure ends it. */
  async #forwardMethods(
    forwarded: Forwarded,
    command: LeaderCommand<Target>,
    request: CommandRequest,
  ): Promise<ForwardedResult> {
    const subject = previousSubject(forwarded.subject);
    let failure: ForwardedResult | undefined;
    const target = remoteMethods(this.#subject.confine && request.grant, async (call) => {
      const response = await forward({ ...forwarded, subject }, call, this.#modules);
      if (!("error" in response || "elsewhere" in response)) return response.result;
      failure = response;
      throw unavailable("the leader did not run the command");
    });
    try {
      return { result: await command.onLeader(request as never, target as Target) };
    } catch (error) {
      return failure ?? resultOfFailure(error);
    }
  }
}

/** Anything but an AgentError is a bug, and is thrown on. */
function resultOfFailure(error: unknown): ForwardedResult {
  if (error instanceof NotWrittenError) return { elsewhere: true, problem: error.message };
  if (error instanceof ServiceError) return { error: { ...error.detail, message: error.message } };
  if (!(error instanceof AgentError)) throw error;
  if (error.code === "kv.request-too-large") {
    const message = "the change exceeds the servers' --max-request-bytes; deploy fewer services at once";
    return { error: { code: "services.invalid", message } };
  }
  const message =
    error.code === "kv.no-space"
      ? "the store is full and rejects writes; run agent status for recovery steps"
      : `the store did not confirm the request (${error.message}); check agent status and agent service list`;
  return { error: { code: "services.unavailable", message } };
}
