/** `agent member list`. */
import { hex } from "../../base/ids.ts";
import type { Handler } from "../command.ts";
import { showList } from "../output.ts";
import { askMajority } from "./ask.ts";

export const handleList: Handler = async (given, terminal) => {
  const { members } = await askMajority(given, terminal, (remote, options) =>
    remote.memberList({ linearizable: true }, options),
  );
  const listed = members.map(({ ID, ...rest }) => ({ id: hex(ID), ...rest }));
  return showList(given, terminal, listed, {
    ID: ({ id }) => id,
    STATUS: ({ name }) => (name === "" ? "unstarted" : "started"),
    NAME: ({ name }) => name,
    VOTE: ({ isLearner }) => (isLearner ? "learner" : "voter"),
    "PEER URLS": ({ peerURLs }) => peerURLs.join(","),
    "CLIENT URLS": ({ clientURLs }) => clientURLs.join(","),
  });
};
