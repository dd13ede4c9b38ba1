/** test/simulation/cluster/losses.ts checks the same rule against real members. */
import { test } from "tap";
import { quorumProblem } from "../../../../../src/agent/upgrade/core/cluster.ts";
import { lossObstacle, quorumStatus, removalObstacle } from "../../../../../src/store/server/core/quorum.ts";
import { serversNamed } from "../../../../support/servers.ts";

const servers = (names: string, faults = {}) => serversNamed([...names], faults);
const changed = (list, names: string, change) =>
  list.map((each) => (names.includes(each.name) ? { ...each, ...change } : each));
/** Of b, c and d, only b reaches the two others. */
const star = ["c-d", "b-e", "c-e", "d-e"];

test("the loss of the server a", async (t) => {
  for (const [list, reason] of [
    [servers("abc"), undefined],
    [servers("bc"), undefined],
    [servers("abc", { down: ["a"] }), undefined],
    [servers("a"), "it has too few servers"],
    [servers("ab"), "it has too few servers"],
    [changed(servers("abc"), "c", { role: "learner" }), "it has too few servers"],
    [changed(servers("ab"), "a", { role: "learner" }), undefined],
    [servers("abc", { down: ["b"] }), "b is down"],
    [servers("abc", { leaving: ["b"] }), "b is about to shut down"],
    [changed(servers("abc"), "b", { state: "unknown" }), "b does not respond"],
    [changed(servers("abc"), "b", { state: "stalled" }), "b cannot write to its disk"],
    [servers("abc", { witnesses: ["c"] }), undefined],
    [servers("abc", { witnesses: ["b", "c"] }), "a witness cannot lead"],
    [servers("abc", { cut: ["a-b"] }), undefined],
    [servers("abc", { cut: ["b-c"] }), "b and c cannot reach each other"],
    [changed(servers("abc"), "b", { links: ["a"] }), "b and c cannot reach each other"],
    [changed(servers("abc"), "b", { links: null }), undefined],
    [changed(servers("abc"), "bc", { links: null }), "the link between b and c is unknown"],
    [servers("abcde", { down: ["e"] }), undefined],
    [servers("abcde", { cut: star, leader: "b" }), undefined],
    [servers("abcde", { cut: star, leader: "a" }), "b and e cannot reach each other"],
    [servers("abcde", { cut: star, leader: "b", witnesses: ["b"] }), "b and e cannot reach each other"],
  ])
    t.equal(lossObstacle(list, "a")?.reason, reason, JSON.stringify(list));
});

test("a removal also makes the majority smaller", async (t) => {
  t.equal(removalObstacle(servers("ab"), "a"), null);
  t.equal(removalObstacle(servers("abcd", { down: ["d"] }), "a"), null);
  t.match(lossObstacle(servers("abcd", { down: ["d"] }), "a"), { advice: "bring d back" });
  t.match(removalObstacle(servers("abc", { down: ["c"] }), "a"), { reason: "c is down" });
  t.match(removalObstacle(servers("abc", { cut: ["b-c"] }), "a"), { cause: "links" });
  t.match(removalObstacle(servers("ab", { witnesses: ["b"] }), "a"), { reason: "a witness cannot lead" });
});

test("the sentence of the status", async (t) => {
  for (const [list, text] of [
    [servers("a"), "cannot lose a server"],
    [servers("abc"), "can lose one server"],
    [servers("abcd"), "can lose one server"],
    [servers("abcde"), "can lose 2 servers"],
    [servers("abcde", { witnesses: ["c", "d", "e"] }), "can lose one server"],
    [servers("abcde", { cut: ["a-b"] }), "can lose one server"],
    [servers("abc", { down: ["c"] }), "cannot lose another server"],
    [servers("abc", { down: ["b", "c"] }), "cannot lose another server"],
    [servers("abc", { cut: ["b-c"] }), "cannot lose a server, because b and c cannot reach each other"],
  ])
    t.equal(quorumStatus(list).text, `The cluster ${text}.`);
});

test("an upgrade restarts a server of a small cluster, but not one that a broken link makes necessary", async (t) => {
  t.equal(quorumProblem({ servers: servers("ab") }, "a"), null);
  t.equal(quorumProblem({ servers: servers("abc", { cut: ["b-c"] }) }, "worker"), null);
  t.match(quorumProblem({ servers: servers("abc", { cut: ["b-c"] }) }, "a"), "no quorum without a");
});
