/** The program as real processes, around one server that requires client certificates. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { Test } from "tap";
import { authority, loopback } from "./certificates.ts";
import { freePorts } from "./ports.ts";
import { program } from "./program.ts";
import { inTime, until } from "./until.ts";

export interface Outcome {
  readonly ok: boolean;
  /** Standard output and standard error. */
  readonly text: string;
}

export async function run(
  words: readonly string[],
  environment: Record<string, string> = {},
  argv0 = "agent",
): Promise<Outcome> {
  const [command, ...first] = program;
  const child = spawn(command, [...first, ...words], {
    env: environment,
    argv0,
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [out, errors, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    inTime(`${child.spawnargs.join(" ")} exits`, once(child, "exit")),
  ]);
  return { ok: code === 0, text: out + errors };
}

/** Starts a long-running command, which is killed with the test. Resolves once its log matches `ready`. */
export async function serve(
  t: Pick<Test, "teardown">,
  words: readonly string[],
  { ready = /agent started|ready to proxy/, environment = {} } = {},
): Promise<{ log(): string }> {
  const [command, ...first] = program;
  const child = spawn(command, [...first, ...words], {
    env: environment,
    stdio: ["ignore", "ignore", "pipe"],
  });
  const exited = new Promise((resolve) => child.once("close", resolve));
  t.teardown(() => {
    child.kill("SIGKILL");
    return exited;
  });
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    log += text;
  });
  await until(`${words[0]} has started`, () => {
    if (child.exitCode !== null) throw new Error(log);
    return ready.test(log);
  });
  return { log: () => log };
}

export async function securedServer(
  t: Test,
  { verifies = true, alsoListen = "", more = [] as string[] } = {},
) {
  const own = authority(t);
  const host = own.issue("host", { hosts: loopback });
  const [peerPort, port] = await freePorts(2);
  const url = `https://127.0.0.1:${port}`;
  const portFlags = [`--cert-file=${host.cert}`, `--key-file=${host.key}`];
  const verifying = [`--trusted-ca-file=${own.ca}`, "--client-cert-auth"];
  const agent = (name: string) => [
    "run",
    `--name=${name}`,
    `--data-dir=${join(own.directory, name)}`,
    "--units=off",
  ];
  const { log } = await serve(t, [
    ...[
      ...agent("h1"),
      "--network=off",
      "--bcrypt-cost=4",
      `--listen-client-urls=${url},${alsoListen}`,
      ...portFlags,
    ],
    ...[`--initial-cluster=h1=http://127.0.0.1:${peerPort}`, ...(verifies ? verifying : []), ...more],
  ]);
  const issued = new Map<string, ReturnType<typeof own.issue>>();
  const pairOf = (user: string) => issued.get(user) ?? issued.set(user, own.issue(user)).get(user)!;
  /** Flags of a command that connects with the certificate of `user`. */
  const as = (user: string, endpoint = url): string[] => {
    const { cert, key } = pairOf(user);
    return [`--endpoint=${endpoint}`, `--cacert=${own.ca}`, `--cert=${cert}`, `--key=${key}`];
  };
  const asRoot = async (...lines: string[]): Promise<void> => {
    for (const line of lines) {
      const { ok, text } = await run([...line.split(" "), ...as("root")]);
      if (!ok) throw new Error(`${line}: ${text}`);
    }
  };
  return {
    ...{ own, url, log, as, asRoot, portFlags, verifying },
    enableAuth: () => asRoot("user add root:secret", "user grant-role root root", "auth enable"),
    /** A worker with the certificate of the user `worker`. */
    async worker(name: string, flags: readonly string[], scheme = "http") {
      const { cert, key } = pairOf("worker");
      const endpoint = `${scheme}://127.0.0.1:${(await freePorts(1))[0]}`;
      const { log } = await serve(t, [
        ...[...agent(name), "--role=worker", `--servers=${url}`, `--listen-client-urls=${endpoint}`],
        ...[
          `--servers-ca-file=${own.ca}`,
          `--servers-cert-file=${cert}`,
          `--servers-key-file=${key}`,
          ...flags,
        ],
      ]);
      return { endpoint, log };
    },
  };
}
