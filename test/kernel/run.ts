/** `npm run kernel`: checks the requirements, then runs scenarios or a script in the guest. */
import { spawnSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { bringUpToDate } from "../../build/up-to-date.ts";
import { stockRootSkipReason } from "../lab/stock-root.ts";
import { type GuestOptions, kvmWorks, runInGuest, timeoutExitCode } from "./guest.ts";
import { cacheDir, fetchKernel } from "./image.ts";

/** The guest runs this machine's programs, so its tools are required here too. */
const basePackages = `qemu-system-x86 busybox-static kmod xz-utils systemd dbus iproute2 nftables iputils-ping
  procps curl tcpdump wireguard-tools podman crun containernetworking-plugins mmdebstrap`.split(/\s+/);
const quickStartPackages = ["e2fsprogs", "openssh-client", "docker-registry", "pebble"];

const maxMinutes = 1440;
const suffix = ".test.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    script: { type: "string" },
    minutes: { type: "string", default: "60" },
    accel: { type: "string", default: "auto" },
  },
});

function checkMachine(packages: readonly string[]): void {
  if (process.arch !== "x64") throw new Error(`requires x86-64, but this machine is ${process.arch}`);
  if (process.getuid?.() !== 0) throw new Error("requires root");
  const format = `\${Package} \${db:Status-Status}\n`;
  const query = spawnSync("dpkg-query", ["-W", "-f", format, ...packages]);
  if (query.error) throw new Error("requires Debian: dpkg-query was not found");
  const lines = String(query.stdout).split("\n");
  const missing = packages.filter((name) => !lines.includes(`${name} installed`));
  if (missing.length > 0)
    throw new Error(
      `packages are missing; run: apt-get install --no-install-recommends ${missing.join(" ")}`,
    );
}

/** A folder's name selects all scenarios in it. */
function selectScenarios(names: readonly string[]): string[] {
  const files = globSync(`**/*${suffix}`, { cwd: import.meta.dirname }).sort();
  const known = files.map((file) => file.slice(0, -suffix.length));
  if (names.length === 0) return known;
  return names.flatMap((name) => {
    const selected = known.filter((scenario) => scenario === name || scenario.startsWith(`${name}/`));
    if (selected.length === 0) throw new Error(`unknown scenario ${name}; choose from: ${known.join(", ")}`);
    return selected;
  });
}

/** These run on this machine, and boot their own guest beside a lab host. */
const isQuickStart = (name: string): boolean => name.startsWith("quick-start/");

function runQuickStart(name: string, { accelerator, minutes }: GuestOptions): number {
  const words = ["--pdeathsig", "KILL", process.execPath, `${import.meta.dirname}/${name}${suffix}`];
  const { status, error } = spawnSync("setpriv", words, {
    env: { ...process.env, TEST_ACCELERATOR: accelerator },
    stdio: ["ignore", "inherit", "inherit"],
    timeout: minutes * 60_000,
    killSignal: "SIGKILL",
  });
  if (error?.code !== "ETIMEDOUT") return status ?? 1;
  console.error(`npm run kernel: ${name} did not finish within ${minutes} minutes; raise --minutes`);
  return timeoutExitCode;
}

async function runScript(script: string, options: GuestOptions): Promise<number> {
  // The guest has no network, so it cannot build the root itself.
  const problem = await stockRootSkipReason();
  if (problem) throw new Error(problem);
  return runInGuest(script, options);
}

async function runScenarios(names: readonly string[], options: GuestOptions): Promise<number> {
  const codes = new Map<string, number>();
  const inOneGuest = names.filter((name) => !isQuickStart(name));
  if (inOneGuest.length > 0)
    codes.set(inOneGuest.join(", "), await runScript(scenarioScript(inOneGuest), options));
  for (const name of names.filter(isQuickStart)) codes.set(name, runQuickStart(name, options));
  const failed = [...codes].filter(([, code]) => code !== 0);
  for (const [name, code] of failed) console.log(`The run of ${name} failed with exit code ${code}`);
  if (failed.length === 0) console.log("All scenarios passed");
  return Math.max(...codes.values());
}

function scenarioScript(names: readonly string[]): string {
  return `echo "Linux $(uname -r)"
    failed=
    for name in ${names.join(" ")}; do
      node test/kernel/$name${suffix} || failed="$failed $name"
    done
    test -z "$failed" || { echo "Failed scenarios:$failed"; exit 1; }`;
}

async function main(): Promise<number> {
  const { script: path, accel } = values;
  const minutes = Number(values.minutes);
  if (!Number.isInteger(minutes) || minutes < 1 || minutes > maxMinutes)
    throw new Error(`--minutes must be a whole number from 1 to ${maxMinutes}`);
  if (accel !== "auto" && accel !== "kvm" && accel !== "tcg")
    throw new Error("--accel must be auto, kvm or tcg");
  if (path !== undefined && positionals.length > 0)
    throw new Error("specify scenarios or --script, not both");
  // npm changes to the repository's root, and keeps the caller's directory in INIT_CWD.
  const script =
    path === undefined ? undefined : readFileSync(resolve(process.env.INIT_CWD ?? "", path), "utf8");
  const scenarios = script === undefined ? selectScenarios(positionals) : [];
  checkMachine([...basePackages, ...(scenarios.some(isQuickStart) ? quickStartPackages : [])]);
  mkdirSync(cacheDir, { recursive: true });
  fetchKernel();
  await bringUpToDate();
  const accelerator = accel === "auto" ? (kvmWorks() ? "kvm" : "tcg") : accel;
  console.log(`Booting the guest with ${accelerator === "kvm" ? "KVM" : "software emulation"}`);
  const options = { accelerator, minutes };
  return script === undefined ? runScenarios(scenarios, options) : runScript(script, options);
}

process.exitCode = await main().catch((error: Error) => {
  console.error(`npm run kernel: ${error.message}`);
  return 2;
});
