import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { PeerError } from "../../../../../src/store/peer/errors.ts";
import { LevelDatabases } from "../../../../../src/store/server/disk/level-databases.ts";
import { SnapshotTransfer } from "../../../../../src/store/server/snapshot/snapshot-transfer.ts";
import { entryId, m, raftOf } from "../../raft/support.ts";
import { metaAt, openFiles, streamOf } from "../../storage/snapshot/support.ts";

type Modules = ConstructorParameters<typeof SnapshotTransfer>[0];

/** Of a member that stands at entry 100 of term 2. */
function transferOf(modules: Partial<Modules>): SnapshotTransfer {
  const at = entryId("100@2");
  const hardState = { term: at.term, vote: null, commit: at.index };
  const raft = raftOf({ snapshot: at, applied: at.index, hardState });
  raft.role = "leader";
  const install = (_meta: unknown, replace: () => Promise<boolean>): Promise<boolean> => replace();
  const shell = { started: true, applied: 0, post() {}, install };
  const meters = { snapshots: { sent() {}, received() {} }, snapReceiveSeconds: { observe() {} } };
  const compaction = { holds: { hold: () => ({ release() {} }) } };
  const fakes = { raft, shell, meters, compaction, announce() {}, clock: systemClock, logger: silent };
  return new SnapshotTransfer({ ...fakes, ...modules } as unknown as Modules);
}

test("a file in which a receiver finds damage is not offered again", async (t) => {
  const files = await openFiles(t.testdir());
  await files.make(metaAt(100), streamOf(100, 10), 0);
  let failure = new PeerError("gone", { code: "peer.disconnected", peer: m(2) });
  const transfer = transferOf({ files, send: () => Promise.reject(failure) });
  const { term } = entryId("100@2");
  await transfer.send(m(2), term);
  t.ok(files.newest, "a connection that breaks says nothing of the file");
  const remote = "level.stream-damaged";
  failure = new PeerError("damaged", { code: "peer.call-failed", peer: m(2), remote });
  await transfer.send(m(2), term);
  t.equal(files.newest, null);
  t.strictSame(fs.readdirSync(t.testdirName), []);
});

test("after a broken stream, a leader that cannot create a file streams again", async (t) => {
  const attempts: string[] = [];
  const { index, term } = entryId("100@2");
  const snapshotChunks = async () => ({ appliedIndex: index, chunks: streamOf(100, 10) });
  const make = (): Promise<never> => {
    attempts.push("file");
    return Promise.reject(new Error("not enough disk space"));
  };
  const fakes = { store: { bytesInUse: 0 }, storage: { current: { snapshotChunks } }, maker: { make } };
  const transfer = transferOf({
    ...(fakes as unknown as Partial<Modules>),
    files: await openFiles(t.testdir()),
    send: (peer, source) => {
      attempts.push("stream");
      source.read(0);
      return Promise.reject(new PeerError("gone", { code: "peer.disconnected", peer }));
    },
  });
  for (let i = 0; i < 3; i++) await transfer.send(m(2), term);
  t.strictSame(attempts, ["stream", "file", "stream"]);
});

test("a snapshot that the log has overtaken on its way leaves nothing behind", async (t) => {
  const directory = t.testdir({ from: {}, to: {} });
  const source = await (await openFiles(join(directory, "from"))).make(metaAt(100), streamOf(100, 10), 0);
  const databases = await LevelDatabases.open(join(directory, "db"), { logger: silent });
  const transfer = transferOf({ files: await openFiles(join(directory, "to")), databases });
  const { meta, bytes, checksum } = source;
  const delivery = { from: (offset: number) => source.read(offset), progress() {} };
  await transfer.receive(m(2), { meta, bytes, checksum }, delivery);
  t.strictSame(fs.readdirSync(join(directory, "db")), ["CURRENT"]);
  t.strictSame(fs.readdirSync(join(directory, "to")), []);
});
