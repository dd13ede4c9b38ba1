/** What `agent machine add` does and refuses, by what it finds on the host. */
import { test } from "tap";
import { type AddOptions, addHost } from "../../../../../src/cli/setup/procedures/add-host.ts";
import { factsScript } from "../../../../../src/cli/setup/procedures/core/remote-scripts.ts";
import { SshLogin } from "../../../../../src/cli/setup/procedures/ssh/login.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const file = { path: "/unread", architecture: "x64", sha256: "ab", bytes: 2 ** 27 } as const;
const fresh = {
  system: "Linux",
  machine: "x86_64",
  systemd: "/run",
  machineId: "m2",
  free: "1000000",
  packageManager: "/usr/bin/zypper",
};
const member = {
  name: "h2",
  role: "server",
  address: "10.0.0.2",
  machineId: "m2",
  version: "1",
  state: "up",
};

/** The steps that ran, followed by the error or by whether the cluster changed. */
async function add(
  facts: object,
  options: Partial<AddOptions> = {},
  { isMember = false, failing = "", lockedMs = 0 } = {},
) {
  const steps: string[] = [];
  const clock = new VirtualClock();
  const lines = Object.entries({ ...fresh, ...facts }).map(([name, value]) => `argosy-fact ${name} ${value}`);
  const run = async (script: string, input: unknown) => {
    if (script === factsScript) return { code: 0, stdout: `Welcome!\n${lines.join("\n")}\n`, stderr: "" };
    const step = /podman|btrfs|update|(?<=')join(?=')/.exec(script)?.[0] ?? "copy";
    if (step === "podman" && clock.now() < lockedMs) {
      setImmediate(() => clock.agenda.runUntil(clock.now() + 60_000));
      return { code: 7, stdout: "", stderr: "locked by 12\n" };
    }
    if (step === "podman" && step === failing)
      return { code: 4, stdout: "a conflict\n", stderr: "it broke\n" };
    const hasTokenOnlyAsInput = !script.includes("TOKEN") && String(input) === "TOKEN";
    steps.push(step === "join" && !hasTokenOnlyAsInput ? "leak" : step);
    if (step === failing) return { code: 1, stdout: "", stderr: "agent: it broke\n" };
    isMember ||= step === "join";
    return { code: 0, stdout: '{\n"name": "h2",\n"changed": true\n}', stderr: "" };
  };
  const defaults = {
    destination: "u@h2",
    role: undefined,
    executables: [file],
    installsPodman: false,
    joinFlags: [],
  };
  const outcome = await addHost(
    { ...defaults, ...options },
    {
      shell: { run },
      progress: {
        working() {},
        note: (line) => void (/^(Waiting|u@h2|Could not)/.test(line) && steps.push(line)),
      },
      clock,
      hosts: async () => (isMember ? [member] : []),
      withToken: (_role, use) => use("TOKEN"),
    },
  ).then(
    ({ changed }) => (changed ? "joined" : "unchanged"),
    (error) => error.message,
  );
  return [...steps, outcome].join(", ");
}

test("steps", async (t) => {
  const service = { service: "/usr/bin/agent" };
  t.equal(await add({}), "copy, join, joined");
  t.equal(await add({}, { installsPodman: true }), "copy, podman, btrfs, join, joined");
  t.equal(await add({}, { installsPodman: true, role: "witness" }), "copy, join, joined");
  t.match(
    await add(
      { podman: "/p", nft: "/n", packageManager: "/bin/apt-get" },
      { installsPodman: true },
      { failing: "btrfs" },
    ),
    /^copy, update, btrfs, Could not install btrfs-progs \(agent: it broke\).*, join, joined$/,
  );
  t.equal(
    await add({ sha256: "ab", podman: "/p", nft: "/n", btrfs: "/b" }, { installsPodman: true }),
    "join, joined",
  );
  t.equal(await add(service), "join, joined", "the executable of a service is never replaced");
  t.equal(await add(service, {}, { isMember: true }), "unchanged");
  t.equal(await add(service, { installsPodman: true }, { isMember: true }), "podman, btrfs, unchanged");
  t.match(await add(service, { role: "worker" }, { isMember: true }), /^u@h2 is already server h2/);
});

test("failures", async (t) => {
  t.match(await add({ machine: "aarch64" }), /^u@h2 is an arm64 host, but the executable is for x64/);
  t.match(await add({ machine: "riscv64" }), /^u@h2 runs Linux on riscv64/);
  t.match(await add({ systemd: "" }), /^u@h2 does not run systemd/);
  t.match(await add({ free: "1024" }), /^u@h2 has 1 MiB free/);
  t.match(await add({}, {}, { failing: "copy" }), /^copy, cannot install .* it broke$/);
  t.match(
    await add({}, { installsPodman: true }, { failing: "podman" }),
    /^copy, u@h2: a conflict, u@h2: it broke, cannot install podman/,
  );
  t.equal(await add({}, {}, { failing: "join" }), "copy, join, u@h2 failed to join: it broke");
});

test("a locked package manager", async (t) => {
  const locked = (minutes: number) => add({}, { installsPodman: true }, { lockedMs: minutes * 60_000 });
  t.match(await locked(9), /^copy, Waiting up to 10 minutes [^,]*, podman, btrfs, join, joined$/);
  t.match(await locked(11), /still locked after 10 minutes \(locked by 12\)/);
});

test("a destination cannot be an option of ssh", async (t) => {
  for (const destination of ["-V", "a b", ""])
    t.throws(
      () => new SshLogin({ destination, sshOptions: [] }, { environment: {} }),
      /is not an ssh destination/,
    );
});
