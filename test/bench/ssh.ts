/** `npm run bench -- ssh`: repeated commands through ssh against direct ones. The two take turns. Needs root. */
import { cpus } from "node:os";
import { Lab } from "../lab/hosts.ts";
import { run } from "../lab/secured-hosts.ts";
import { allowSsh, sshdSkipReason } from "../lab/sshd.ts";
import { median } from "./network/lab.ts";

const rounds = 15;
const extraMsMax = 100;
if (sshdSkipReason) throw new Error(sshdSkipReason);

await using lab = await Lab.up(2);
const [server, laptop] = lab.hosts;
await allowSsh(laptop, server);
await run(laptop, `agent init --host root@${server.name}`);

async function timeMs(command: string): Promise<number> {
  const script = `from=$(date +%s%N); ${command} >/dev/null && echo $(($(date +%s%N) - from))`;
  return Number(await run(laptop, script)) / 1e6;
}

const row = (...cells: string[]): void => console.log(cells.map((cell) => cell.padEnd(24)).join(""));
console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}; medians of ${rounds} runs, in ms`);
row("", "direct", "through ssh", `difference (limit ${extraMsMax})`);
for (const command of ["agent status", "agent service list", "agent get key"]) {
  const direct: number[] = [];
  const ssh: number[] = [];
  for (let round = 0; round < rounds; round++) {
    direct.push(await timeMs(`AGENT_SSH=none ${command}`));
    ssh.push(await timeMs(command));
  }
  const extra = median(ssh) - median(direct);
  row(command, ...[median(direct), median(ssh), extra].map((ms) => ms.toFixed(0)));
  if (extra > extraMsMax) process.exitCode = 1;
}
