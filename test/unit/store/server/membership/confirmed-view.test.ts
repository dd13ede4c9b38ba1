/** What a member tells one that joins: confirmed by a quorum, so that the newcomer is not taken for its predecessor. */
import { createServer } from "node:net";
import { test } from "tap";
import { ClusterId, MemberId } from "../../../../../src/base/ids.ts";
import { answerHttp, type HttpAnswers } from "../../../../../src/store/peer/http-answer.ts";
import { peerPortAnswer } from "../../../../../src/store/server/forward/peer-answers.ts";
import type { Member } from "../../../../../src/store/server/kv/member.ts";
import { askMember } from "../../../../../src/store/server/membership/ask-member.ts";
import {
  clusterViewPath,
  confirmedViewPath,
} from "../../../../../src/store/server/membership/cluster-view.ts";
import { KvError } from "../../../../../src/store/state/errors.ts";
import type { Store } from "../../../../../src/store/state/store.ts";

const member = (id: bigint) => ({
  ID: MemberId(id),
  name: "",
  peerURLs: ["http://h3:1"],
  clientURLs: [],
  isLearner: false,
});

test("a member that lags tells what it has applied, and confirms only what the cluster holds", async (t) => {
  let quorum = true;
  const kv = {
    async memberList({ linearizable }: { linearizable?: boolean }) {
      t.equal(linearizable, true);
      if (!quorum) throw new KvError("kv.timeout");
      return { header: undefined, members: [member(4n)] };
    },
  } as unknown as Member;
  const store = { members: { list: () => [member(3n)] } } as unknown as Store;
  const answers: HttpAnswers = (path) => peerPortAnswer(path, { store, kv, clusterId: ClusterId(7n) });
  const server = createServer((socket) => socket.once("data", (first) => answerHttp(socket, first, answers)));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;

  t.match(await askMember(url), { members: [{ ID: 3n }] }, "the id of the one before, still");
  t.match(await askMember(url, confirmedViewPath), { members: [{ ID: 4n }] });
  quorum = false;
  t.equal(await askMember(url, confirmedViewPath), null, "no answer rather than an old one");
  t.match(await askMember(url, clusterViewPath), { members: [{ ID: 3n }] });
});
