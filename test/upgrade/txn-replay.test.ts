/** Log entries with duplicate fields lead to the same state here as in the store of each release, unless they crashed it. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "tap";
import { encodeCommand, encodeRequest } from "../../src/store/command.ts";
import * as admin from "../../src/store/wire/admin-messages.ts";
import { fuzz } from "../fuzz/support.ts";
import { attempt, must } from "../lab/command.ts";
import { MemoryRecords } from "../support/memory-records.ts";
import { field, member } from "../support/raw-protobuf.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

async function storeOf(directory) {
  const files = ["store", "command", "wide"].map((name) => import(`${directory}/src/store/${name}.ts`));
  const hash = import(directory === root ? "../support/store-hash.ts" : `${directory}/src/store/hash.ts`);
  return Object.assign({}, ...(await Promise.all([...files, hash])));
}

/** Applies entries as a member does, and restarts from its rows. */
function replica({ Store, decodeCommand, hashStore, isWide }) {
  const records = new MemoryRecords();
  let store = new Store({}, { records });
  let index = 0;
  const restart = () => {
    store = new Store({}, { records });
    store.load(records.rows());
    store.loaded(index);
  };
  const apply = (entry) => {
    const command = decodeCommand(entry);
    const writes = [];
    index++;
    let outcome = null;
    if (isWide(command)) {
      const steps = store.applySteps(index, command, () => writes);
      for (let step = steps.next(); !outcome; step = steps.next()) outcome = step.value;
    } else outcome = store.apply(index, command, writes);
    records.write(writes);
    return outcome.error?.code ?? "applied";
  };
  return { apply, restart, hash: () => hashStore(store) };
}

const entry = (kind, body, user) =>
  encodeCommand({ kind, requestId: 1n, wallMs: 0, caller: user && { user, authRevision: 100 } }, body);
const own = (kind, request) => entry(kind, encodeRequest(kind, request));

const perm = { permType: 2, key: Buffer.from("a"), range_end: Buffer.from("c") };
const options = { no_password: true };
const setUp = [
  own("lease-grant", { ID: 5n, TTL: 60 }),
  ...["a", "c"].map((key) => own("put", { key: Buffer.from(key), value: Buffer.from("v") })),
  ...["root", "app"].flatMap((name) => [
    own("user-add", { name, options }),
    own("role-add", { name }),
    own("user-grant-role", { user: name, role: name }),
  ]),
  own("role-grant-permission", { name: "app", perm }),
  own("auth-enable-v1", {}),
];

function randomTxn(random, depth = 0) {
  const some = (most, make) => Array.from({ length: random.below(most + 1) }, make);
  const maybe = (probability, bytes) => (random.chance(probability) ? bytes : Buffer.alloc(0));
  const key = () => (random.chance(0.03) ? "" : random.pick(["a", "a1", "a2", "b", "b1", "b2", "c", "d"]));
  const end = (number) => maybe(0.25, field(number, random.pick(["b", "c", "z", "\0"])));
  const range = () => member.range(key(), end(2), maybe(0.1, field(4, random.pick([1, 2, 1000]))));
  const put = () =>
    member.put(
      key(),
      random.chance(0.2) ? field(5, 1) : field(2, `v${random.below(3)}`),
      maybe(0.2, random.pick([field(3, 5), field(3, 6), field(6, 1)])),
    );
  const remove = () => member.remove(key(), end(2));
  const txn = () => member.txn(depth < 2 ? randomTxn(random, depth + 1) : "");
  const anyMember = () => random.pick([range, put, put, remove, txn])();
  const operation = (number) => field(number, maybe(0.99, anyMember()), ...some(2, anyMember));
  const compare = () =>
    field(
      1,
      ...[field(1, random.below(4)), field(2, random.below(3)), field(3, key()), end(64)],
      ...some(3, () => field(4 + random.below(3), random.below(4))),
    );
  return Buffer.concat([...some(1, compare), ...some(2, () => operation(2)), ...some(2, () => operation(3))]);
}

function randomEntry(random) {
  if (random.chance(0.03)) return own("compact", { revision: random.below(8) });
  if (random.chance(0.02)) return own(random.pick(["lease-grant", "lease-revoke"]), { ID: 6n, TTL: 60 });
  if (random.chance(0.04)) {
    const action = random.pick([admin.AlarmAction.ACTIVATE, admin.AlarmAction.DEACTIVATE]);
    return own("alarm", { action, memberID: 1n, alarm: admin.AlarmType.NOSPACE });
  }
  return entry("txn", randomTxn(random), random.pick(["root", "app"]));
}

for (const commit of ["8cc71c69", "85aac275"]) {
  const isMissing = (await attempt(["git", "-C", root, "cat-file", "-e", `${commit}^{commit}`])).code !== 0;
  const skip =
    isMissing && `the released commit ${commit} is not in this checkout: use a clone with full git history`;
  test(`the log of ${commit}`, { skip }, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), "argosy-released-"));
    t.teardown(() => rmSync(directory, { recursive: true }));
    await must(["bash", "-c", 'git -C "$0" archive "$1" src | tar -x -C "$2"', root, commit, directory]);
    writeFileSync(join(directory, "package.json"), '{"type":"module"}');
    const code = await Promise.all([directory, root].map(storeOf));
    const seen = new Set();
    await fuzz(150, (random) => {
      const [released, current] = code.map(replica);
      for (const bytes of [...setUp, ...Array.from({ length: 40 }, () => randomEntry(random))]) {
        let expected = "kv.key-not-found";
        try {
          expected = released.apply(bytes);
          seen.add(expected);
        } catch {
          // Its rows are those from before the entry.
          released.restart();

          seen.add("crash");
        }
        const outcome = current.apply(bytes);
        if (outcome !== expected || current.hash() !== released.hash())
          throw new Error(`${bytes.toString("hex")}: ${outcome} here, ${expected} there, or another state`);
      }
      current.restart();
    });
    const outcomes = ["applied", "crash", "auth.permission-denied", "kv.duplicate-key", "kv.no-space"];
    for (const outcome of [...outcomes, "kv.lease-not-found", "kv.future-revision", "kv.empty-key"])
      t.ok(seen.has(outcome), `some entries end in ${outcome}`);
  });
}
