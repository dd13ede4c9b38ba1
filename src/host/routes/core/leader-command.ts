/**
 * The declaration of a command that runs on the leader, whichever agent receives it. A route with `onLeader` is one. The agent that
 * receives a request authorizes and validates it, and forwards it as it is.
 */
import { admins, type Grant, isReading, type Roles } from "./access.ts";

/** What the receiving agent has established about the client. An agent's own command has none of it. */
export interface Caller {
  readonly user?: string | undefined;
  readonly grant?: Grant | undefined;
  /** The response must not hold the value of a variable. */
  readonly hidesValues?: boolean | undefined;
}

export interface CommandRequest<Body = unknown> extends Caller {
  readonly body: Body;
}

/** After a failure with an unknown outcome, a `read` or an `idempotent` command is sent to the next leader, and a `change` is not. */
export type Effect = "read" | "idempotent" | "change";

export interface CommandOptions {
  /** Default: `read` for a GET, and otherwise `change`. A dry run is always a read. */
  readonly effect?: Effect;
  /** How long a forwarded request may take. Default: 15 s. */
  readonly timeoutMs?: number;
  /** It waits for a change, so it must not share connections with other commands. */
  readonly isLongPoll?: true;
}

/** `Target` is the object that a subsystem keeps on the leader. The request and the result are JSON. */
export interface LeaderCommand<Target = never, Request = never, Result = unknown> extends CommandOptions {
  /** Unique in its subsystem. */
  readonly key: string;
  readonly roles: Roles;
  readonly hasDryRun?: true;
  readonly onLeader: (request: Request, target: Target) => Promise<Result>;
}

/** Returns the function that declares commands which agents send on their own, and which therefore have no route. */
export function commandsOn<Target>() {
  return <Body, Result>(
    key: string,
    declaration: CommandOptions & {
      /** Default: only agents. With deployers, it may run within a client's grant. */
      readonly roles?: Roles;
      readonly onLeader: (request: CommandRequest<Body>, target: Target) => Promise<Result>;
    },
  ): LeaderCommand<Target, CommandRequest<Body>, Result> => ({ roles: admins, ...declaration, key });
}

export function effectOf(command: LeaderCommand, { body }: CommandRequest): Effect {
  if (command.hasDryRun && (body as { dryRun?: unknown } | undefined)?.dryRun === true) return "read";
  const [method = ""] = command.key.split(" ");
  return command.effect ?? (isReading(method) ? "read" : "change");
}
