/** A cluster of the previous release is upgraded member by member, under writes, and old and new members never diverge. */
import { setTimeout as pause } from "node:timers/promises";
import { type Test, test } from "tap";
import { BuiltAgent, base64, builtExecutable } from "../support/built-agent.ts";
import { until } from "../support/until.ts";
import { contents, fill, rootToken, storedContents } from "./contents.ts";
import { previousCommit, release } from "./releases.ts";

const { executable: releasedExecutable, skip: noRelease } = await release(previousCommit);

async function startCluster(t: Test, executables: string[], more = {}) {
  const members = await Promise.all(executables.map((_, at) => BuiltAgent.create(`m${at}`)));
  t.teardown(() => Promise.all(members.map((member) => member.close())));
  const flags = {
    "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(","),
    // With one member down, a slow write on either of the others would end the leader's term.
    "election-timeout": "4000",
    ...more,
  };
  await Promise.all(members.map((member, at) => member.start(flags, executables[at])));
  return { members, flags };
}

/** Writes each key once, through one member, until stopped. */
function startWriter(member: BuiltAgent, round: number) {
  const acknowledged: string[] = [];
  const stop = new AbortController();
  const done = (async () => {
    let token: string | undefined;
    for (let i = 0; !stop.signal.aborted; i++) {
      const key = base64(`load/${round}/${member.name}/${i}`);
      try {
        token ??= await rootToken(member);
        await member.v3("kv/put", { key, value: key }, token);
        acknowledged.push(key);
      } catch {
        token = undefined;
      }
      await pause(100);
    }
  })();
  return {
    acknowledged,
    stop() {
      stop.abort();
      return done;
    },
  };
}

test("a rolling upgrade loses nothing", { skip: noRelease }, async (t) => {
  const old = releasedExecutable;
  const { members, flags } = await startCluster(t, [old, old, old]);
  await fill(members[0]);
  const acknowledged: string[] = [];

  for (const [at, member] of members.entries()) {
    const writers = members.map((each) => startWriter(each, at));
    t.teardown(() => Promise.all(writers.map((writer) => writer.stop())));
    const progress = async (those: typeof writers, count: number) => {
      const goals = those.map((writer) => writer.acknowledged.length + count);
      await until("writes go on", () => those.every((writer, i) => writer.acknowledged.length >= goals[i]));
    };
    await progress(writers, 10);
    await member.stop(at === 1 ? "SIGKILL" : "SIGTERM");
    await progress(writers.toSpliced(at, 1), 20);
    await member.start(flags);
    await progress(writers, 10);
    // The other build has led so far, or has followed: swap the roles.
    await member.takeLeadership(members, await rootToken(member));
    await progress(writers, 10);
    await Promise.all(writers.map((writer) => writer.stop()));
    acknowledged.push(...writers.flatMap((writer) => writer.acknowledged));

    // The first round has the commands of both builds.
    const [first, ...others] = await Promise.all(members.map(at === 0 ? contents : storedContents));
    for (const other of others) t.strictSame(other, first, `members agree after ${at + 1} upgraded`);
    const load = first.kvs.filter(({ key, value }) => key === value);
    const stored = new Set(load.map(({ key }) => key));
    t.strictSame(
      acknowledged.filter((key) => !stored.has(key)),
      [],
      "every acknowledged write is there",
    );
    t.strictSame(
      load.filter(({ version }) => version !== "1"),
      [],
      "and none was applied twice",
    );
  }
});

for (const [direction, sender, receiver] of [
  ["old to new", releasedExecutable, builtExecutable],
  ["new to old", builtExecutable, releasedExecutable],
]) {
  test(`a snapshot goes from ${direction}`, { skip: noRelease }, async (t) => {
    const { members, flags } = await startCluster(t, [sender, sender, receiver], { "snapshot-count": "5" });
    const [first, second, behind] = members;
    await behind.stop();
    await fill(first);
    const token = await rootToken(first);
    // More than the 32 MiB of log that a leader keeps for followers.
    const large = { key: base64("large"), value: base64("x".repeat(1_400_000)) };
    for (let i = 0; i < 26; i++) await first.v3("kv/put", large, token);
    const made = (member: BuiltAgent) => member.log.split('"keepFrom"').length;
    const before = [made(first), made(second)];
    await until("both have compacted their logs", async () => {
      await first.v3("kv/put", { key: base64("small") }, token);
      return made(first) > before[0] + 1 && made(second) > before[1] + 1;
    });
    await behind.start(flags, receiver);
    t.strictSame(await contents(behind), await contents(first));
    t.match(behind.log, "snapshot installed");
  });
}

test("auth enable keeps the auth revision in a mixed cluster", { skip: noRelease }, async (t) => {
  const { members } = await startCluster(t, [builtExecutable, builtExecutable, releasedExecutable]);
  const [first, , last] = members;
  await first.shell("etcdctl user add root:root-secret && etcdctl user grant-role root root");
  const revision = async (member: BuiltAgent, token?: string) =>
    Number((await member.v3("auth/status", {}, token)).authRevision);
  const enableThrough = async (member: BuiltAgent) => {
    const before = await revision(member);
    await member.v3("auth/enable");
    const token = await rootToken(member);
    const raised = await Promise.all(members.map(async (each) => (await revision(each, token)) - before));
    await member.v3("auth/disable", {}, token);
    // Each member has applied it before the next call is checked.
    await Promise.all(
      members.map((each) => until(`auth is off on ${each.name}`, () => revision(each).catch(() => null))),
    );
    return raised;
  };
  t.strictSame(await enableThrough(first), [0, 0, 0], "through a new member");
  t.strictSame(
    await enableThrough(last),
    [0, 0, 0],
    "through the old member, which asks the others for their features",
  );
});
