/**
 * Asks every member for its state and its links, as the input of core/quorum.ts. Nothing is kept between two surveys, so any server
 * can make one, and a new leader knows as much as the old one.
 */
import { emptyBytes, utf8 } from "../../../base/bytes.ts";
import { hex, MemberId } from "../../../base/ids.ts";
import { isObject } from "../../../base/json.ts";
import type { Clock } from "../../../base/ports.ts";
import { within } from "../../../base/within.ts";
import { isVoter } from "../../raft/quorum.ts";
import { configurationOf, type Raft } from "../../raft/raft.ts";
import { KvError } from "../../state/errors.ts";
import type { Store } from "../../state/store.ts";
import type { ServerFacts } from "../core/quorum.ts";
import { decodeAnswer, encodeResult } from "../forward/peer-calls.ts";
import type { PeerNetwork } from "../server-parts.ts";

export interface SurveyModules {
  readonly raft: Raft;
  readonly store: Store;
  readonly transport: Pick<PeerNetwork, "call" | "active">;
  /** True while this member's disk takes no writes. */
  readonly isStalled: () => boolean;
  readonly clock: Clock;
}

/** The response to the call, as JSON. See docs/internals/format-peer.md. */
interface MemberReport extends Pick<ServerFacts, "state" | "isLeader" | "links"> {
  /** Of the configuration that the member obeys. Null while it is joint. */
  readonly voters: string | null;
}

const method = "links";
const timeoutMs = 1500;
const ownStates: readonly unknown[] = ["up", "stalled", "leaving"];
/** A member of the previous release rejects the call, which shows only that it runs. */
const reportOfPreviousRelease: MemberReport = { state: "up", isLeader: false, links: null, voters: null };

export class ServerSurvey {
  readonly #modules: SurveyModules;
  /** Set it while this host is about to shut down, so that no other server is stopped meanwhile. */
  isLeaving = false;

  constructor(modules: SurveyModules) {
    this.#modules = modules;
  }

  /** Null for any other method. */
  answerPeer(called: string): Promise<Uint8Array> | null {
    if (called !== method) return null;
    return Promise.resolve(encodeResult(utf8.encode(JSON.stringify(this.#ownReport()))));
  }

  /** Raft knows no witnesses, so they are listed as voters; see `serversOf` in cluster/trust/security.ts. Never rejects. */
  async servers(): Promise<ServerFacts[]> {
    const { raft, store } = this.#modules;
    const members = store.members.list();
    const reports = await Promise.all(members.map(({ ID }) => this.#reportOf(MemberId(ID))));
    const configuration = configurationOf(raft);
    const { voters } = this.#ownReport();
    // While the voters change, this member cannot tell which majority counts.
    const isSettled =
      voters !== null &&
      configuration.voters.every((id) => members.some(({ ID }) => ID === id)) &&
      reports.every((report) => !report?.isLeader || report.voters === voters);
    return members.map(({ ID, name }, index): ServerFacts => {
      const id = hex(ID);
      const role = isVoter(configuration, MemberId(ID)) ? "voter" : "learner";
      const identity = { id, name: name || id, role } as const;
      const report = reports[index];
      if (report && isSettled)
        return { ...identity, state: report.state, isLeader: report.isLeader, links: report.links };
      const isSeen = report || reports.some((other) => other?.links?.includes(id));
      return { ...identity, state: isSeen ? "unknown" : "down", isLeader: false, links: null };
    });
  }

  #ownReport(): MemberReport {
    const { raft, transport } = this.#modules;
    const { voters, votersOutgoing } = configurationOf(raft);
    return {
      state: this.#ownState(),
      isLeader: raft.role === "leader",
      links: [...transport.active().keys()].map((id) => hex(id)),
      voters:
        votersOutgoing.length > 0
          ? null
          : voters
              .map((id) => hex(id))
              .sort()
              .join(),
    };
  }

  #ownState(): ServerFacts["state"] {
    if (this.isLeaving) return "leaving";
    return this.#modules.isStalled() ? "stalled" : "up";
  }

  /** Null without a valid response. */
  async #reportOf(id: MemberId): Promise<MemberReport | null> {
    const { raft, transport, clock } = this.#modules;
    if (id === raft.id) return this.#ownReport();
    try {
      const response = await within(clock, timeoutMs, (signal) =>
        transport.call(id, method, emptyBytes, signal),
      );
      return parseReport(JSON.parse(utf8.decode(decodeAnswer(response))));
    } catch (error) {
      return error instanceof KvError && error.code === "kv.unimplemented" ? reportOfPreviousRelease : null;
    }
  }
}

function parseReport(json: unknown): MemberReport | null {
  if (!isObject(json) || !ownStates.includes(json.state) || !Array.isArray(json.links)) return null;
  return {
    state: json.state as ServerFacts["state"],
    isLeader: json.isLeader === true,
    links: json.links.filter((id) => typeof id === "string"),
    voters: typeof json.voters === "string" ? json.voters : null,
  };
}
