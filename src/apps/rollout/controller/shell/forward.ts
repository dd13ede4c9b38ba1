/** Sends one command to another agent that leads, and says what a failure means for a repetition. */
import { messageOf } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { repeat } from "../../../../base/repeat.ts";
import type { ServiceErrorCode, SpecLocation } from "../../../../cluster/records/core/service-error.ts";
import type { Effect } from "../../../../host/routes/core/leader-command.ts";
import { PeerHttpError } from "../../../../units/shell/peer-http.ts";
import type { LeaderLocator, PeerHttp } from "../../../../units/shell/ports.ts";

export interface Forwarded {
  readonly leaderUrl: string;
  /** The last part of the route. */
  readonly subject: string;
  readonly effect: Effect;
  readonly timeoutMs: number | undefined;
  readonly isLongPoll: boolean | undefined;
}

/** The leader's response. `elsewhere` means that the command can be repeated. */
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
  /** The cluster's format, as far as this agent knows it. */
  readonly format: () => number;
}

const leaderCheckMs = 250;
const usualTimeoutMs = 15_000;

export async function forward(
  { leaderUrl, subject, effect, timeoutMs = usualTimeoutMs, isLongPoll = false }: Forwarded,
  body: object,
  modules: ForwardingModules,
): Promise<ForwardedResult> {
  // A leader that has lost power neither responds nor resets the connection.
  const deposed = new AbortController();
  const stopChecking = repeat(modules.clock, leaderCheckMs, () => {
    void modules.leader.leader().then(
      (leader) => {
        // A write that is to be repeated waits for a successor. Only that proves that it cannot take effect after the user's next command.
        if (leader ? leader.url !== leaderUrl : effect !== "idempotent") deposed.abort();
      },
      () => {},
    );
  });
  try {
    const url = `${leaderUrl.replace(/\/$/, "")}/argosy/v1/engine/${subject}`;
    return (await modules.http.request(url, {
      method: "POST",
      body,
      signal: deposed.signal,
      atMostOnce: effect === "change",
      isLongPoll,
      timeoutMs,
    })) as ForwardedResult;
  } catch (error) {
    const { status = null, isUnsent = false } = error instanceof PeerHttpError ? error.detail : {};
    const problem = `the leader did not respond (${messageOf(error)})`;
    if (isUnsent || (effect !== "change" && (status === null || status === 503)))
      return { elsewhere: true, problem: `${problem}; check agent status` };
    const message =
      status === 404
        ? `the leader does not serve ${subject}; run agent status to compare the servers`
        : `${problem}; the command may have run, so check agent events before you try again`;
    return { error: { code: "services.unavailable", message } };
  } finally {
    stopChecking();
  }
}
