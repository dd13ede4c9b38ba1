/** The resolvers of glibc, musl, Go and Java, with a replica's resolv.conf. resolvers/servers.ts defines the names. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { test } from "tap";
import { Commands } from "../../src/host/command/commands.ts";
import { buildGo } from "../clients/build.ts";
import { testDirectory } from "../support/test-directory.ts";
import { whyNoHost } from "../unit/network/host/netns/cni-host.ts";

const run = promisify(execFile);
const sources = `${import.meta.dirname}/resolvers`;

test("real resolvers", { skip: whyNoHost() }, async (t) => {
  const directory = testDirectory(t);
  const servers = spawn(
    "unshare",
    ["--net", "--mount", process.execPath, `${sources}/servers.ts`, directory],
    {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      env: { ...process.env, NODE_OPTIONS: "" },
    },
  );
  t.teardown(() => servers.kill());
  await once(servers, "message");

  const clients = {
    glibc: ["gcc", "-o", "glibc", `${sources}/lookup.c`],
    musl: ["musl-gcc", "-static", "-o", "musl", `${sources}/lookup.c`],
    go: ["go", "-o", `${directory}/go`, `${sources}/lookup.go`],
    java: ["javac", "-J-XX:TieredStopAtLevel=1", "-d", ".", `${sources}/Lookup.java`],
  };
  t.jobs = 4;
  for (const [client, [compiler, ...args]] of Object.entries(clients))
    void t.test(
      client,
      { skip: new Commands().find(compiler) === null && `needs ${compiler}` },
      async (t) => {
        await (client === "go" ? buildGo("go", args) : run(compiler, args, { cwd: directory }));
        const cases = [
          ["a service", "web", "241.0.0.1"],
          ["a service without the search list", "web.", "241.0.0.1"],
          ["a name in the host's search domain", "wiki", "192.0.2.7"],
          ["a single label that the host's resolver knows", "nas", "192.0.2.7"],
          ["a single label that it refuses", "nosuch", "unknown"],
          ["an unknown name", "nosuch.example", "unknown"],
          ["a slow response", `slow.${client}.example`, "192.0.2.7"],
          ["a lost query", `lossy.${client}.example`, "192.0.2.7"],
        ];
        const program = client === "java" ? ["java", "-cp", directory, "Lookup"] : [`${directory}/${client}`];
        const { stdout } = await run("nsenter", [
          "-n",
          "-m",
          "-t",
          String(servers.pid),
          ...program,
          ...cases.map(([, name]) => name),
        ]);
        for (const [at, [what, , expected]] of cases.entries())
          t.equal(stdout.split("\n")[at], expected, what);
      },
    );
});
