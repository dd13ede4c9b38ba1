/** What a service's state machine (service.ts) hears, and what it wants done. */
import type { Instant } from "../../../../base/ids.ts";
import type { Command } from "../directives/command.ts";
import type { ProcessEnd } from "./process-end.ts";
import type { Run } from "./service-data.ts";

export type ServiceEvent = ServiceInput & { readonly now: Instant };

export type ServiceInput =
  | { readonly type: "start" }
  | { readonly type: "stop" }
  | { readonly type: "reload" }
  /** Forgets a failure, and the starts that the start limit counts. */
  | { readonly type: "reset-failed" }
  /** The program of this run has begun; or a step before it failed, then it is `broken` and its end follows. */
  | { readonly type: "started"; readonly run: number; readonly pid: number; readonly broken: boolean }
  /** A process of this run has ended; `last`: none is left. */
  | {
      readonly type: "ended";
      readonly run: number;
      readonly pid: number;
      readonly end: ProcessEnd;
      readonly last: boolean;
    }
  /** No process of this run is left, or none that can be known of. */
  | { readonly type: "over"; readonly run: number }
  /** The answer to `find-main`; null: there is none. */
  | { readonly type: "main-found"; readonly pid: number | null }
  /** An sd_notify message of somebody who may speak for the service. */
  | { readonly type: "notified"; readonly message: ReadonlyMap<string, string> }
  | { readonly type: "wake" }
  /** Another process has taken over: what the former one was asked for and has not answered is asked again. */
  | { readonly type: "taken-over" };

export type ServiceEffect =
  /** A new activation begins. */
  | { readonly type: "activate" }
  | { readonly type: "run"; readonly run: Run; readonly command: Command }
  /** To these processes; with `rest` to all others of the service, too. SIGCONT follows, and SIGHUP before it if `hangup`. */
  | {
      readonly type: "signal";
      readonly signal: number;
      readonly pids: readonly number[];
      readonly rest: boolean;
      readonly hangup: boolean;
    }
  /** Asks for the main process of a daemon that forked: the one of its pid file, or the only one that is left. */
  | { readonly type: "find-main"; readonly pidFile: string | null }
  | { readonly type: "reloaded"; readonly ok: boolean }
  /** Nothing is done for it any more; `restarting` if it will start again by itself. */
  | { readonly type: "deactivated"; readonly restarting: boolean };
