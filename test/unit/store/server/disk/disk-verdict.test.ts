import { test } from "tap";
import { diskVerdict, type PeerDisk } from "../../../../../src/store/server/disk/disk-verdict.ts";
import { configuration, m } from "../../raft/support.ts";

const good = { isSound: true, isFast: true, wasTried: false, match: 5 };
const tried = { ...good, wasTried: true };
const full = { ...good, isSound: false, match: 9 };
const slow = { ...good, isFast: false };
const unled = { ...good, match: null };

type Row = [
  name: string,
  own: "low" | "stuck" | "behind" | "catching up" | "caught up",
  peers: Omit<PeerDisk, "id">[],
  isBehind: boolean,
  successor: number | null,
];

const rows: Row[] = [
  ["a single server", "stuck", [], false, null],
  ["one of two", "stuck", [good], false, null],
  ["the longest log takes over", "stuck", [good, { ...good, match: 6 }], true, 3],
  ["a full voter can still vote", "stuck", [full, good], true, 3],
  ["a slow majority", "stuck", [good, slow], false, null],
  ["two of five", "stuck", [slow, good, good, good], true, 3],
  ["a follower", "stuck", [unled, unled], true, null],
  ["stale data stays hidden", "behind", [slow, slow], true, null],
  ["it stays behind while it catches up", "catching up", [unled, unled], true, null],
  ["it has caught up", "caught up", [unled, unled], false, null],
  ["a full leader", "low", [good, good], false, 2],
  ["a full leader tries each voter once", "low", [tried, tried], false, null],
  ["a stuck leader tries another", "stuck", [tried, good], true, 3],
  ["a stuck leader keeps trying", "stuck", [tried, tried], true, 2],
  ["a full majority", "low", [full, good], false, null],
];

test("a server steps aside only if the others can go on", async (t) => {
  for (const [name, own, peers, isBehind, successor] of rows) {
    const verdict = diskVerdict({
      configuration: configuration([1, ...peers.map((_, n) => n + 2)]),
      isLow: own === "low",
      isStuck: own === "stuck" || own === "behind",
      isLagging: own !== "low" && own !== "caught up",
      wasBehind: own !== "low" && own !== "stuck",
      peers: peers.map((peer, n) => ({ ...peer, id: m(n + 2) })),
    });
    t.strictSame(verdict, { isBehind, successor: successor && m(successor) }, name);
  }
});
