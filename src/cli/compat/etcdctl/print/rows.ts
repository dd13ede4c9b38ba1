/** The cells of answers that are lists, for the forms `simple` (with commas) and `table`. */

import { sizeText } from "../../../../base/size-text.ts";
import type { Answers } from "./answers.ts";

export interface Rows {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export function memberRows({ members }: Answers["members"]): Rows {
  return {
    header: ["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"],
    rows: members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => [
      ID.toString(16),
      name === "" ? "unstarted" : "started",
      name,
      peerURLs.join(","),
      clientURLs.join(","),
      String(isLearner),
    ]),
  };
}

export function statusRows(all: Answers["endpointStatus"]): Rows {
  return {
    header: [
      "endpoint",
      "ID",
      "version",
      "db size",
      "is leader",
      "is learner",
      "raft term",
      "raft index",
      "raft applied index",
      "errors",
    ],
    rows: all.map(({ endpoint, status }) => [
      endpoint,
      (status.header?.member_id ?? 0n).toString(16),
      status.version,
      sizeText(status.dbSize),
      String(status.leader === status.header?.member_id),
      String(status.isLearner),
      String(status.raftTerm),
      String(status.raftIndex),
      String(status.raftAppliedIndex),
      status.errors.join(", "),
    ]),
  };
}

export function hashRows(all: Answers["endpointHash"]): Rows {
  return {
    header: ["endpoint", "hash"],
    rows: all.map(({ endpoint, hash }) => [endpoint, String(hash.hash)]),
  };
}

export function healthRows(all: Answers["endpointHealth"]): Rows {
  return {
    header: ["endpoint", "health", "took", "error"],
    rows: all.map(({ endpoint, health, took, error }) => [endpoint, String(health), took, error]),
  };
}
