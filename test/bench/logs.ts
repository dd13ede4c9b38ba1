/** `npm run bench -- logs`, as root: a search of a million lines with `agent logs` against journalctl, on one lab host. */
import { Lab, until } from "../lab/hosts.ts";
import { run } from "../lab/secured-hosts.ts";
import { median } from "./network/lab.ts";

const [lines, rounds] = [1_000_000, 3];

await using lab = await Lab.up(1);
const [h1] = lab.hosts;
h1.write(
  "/etc/systemd/journald.conf.d/bench.conf",
  "[Journal]\nStorage=persistent\nSystemMaxUse=4G\nRateLimitBurst=0\n",
);
h1.write(
  "/root/web.service",
  `[Service]
ExecStart=/bin/sh -c 'seq -f "192.0.2.7 GET /products/%%.0f 200 bytes=1391 ms=4" ${lines}; echo end; exec sleep infinity'
[X-Deploy]
HealthyFor=200ms
`,
);
await run(h1, "systemctl restart systemd-journald; journalctl --flush; agent init; agent deploy web.service");
await until(
  "the lines are stored",
  async () => (await run(h1, "journalctl -q -u 'web@*' -n 1 -o cat")) === "end",
  {
    withinMs: 900_000,
    everyMs: 2000,
  },
);

const memoryMiB = async () =>
  Number(await run(h1, "awk '/^RssAnon/ { print $2 }' /proc/$(systemctl show -P MainPID argosy)/status")) /
  1024;

async function timed(command: string) {
  let [isRunning, peakMiB] = [true, 0];
  const start = performance.now();
  const counting = run(h1, `${command} | wc -l`).then((count) => {
    isRunning = false;
    return { count: Number(count), seconds: (performance.now() - start) / 1000 };
  });
  await until(
    "the command ends",
    async () => {
      peakMiB = Math.max(peakMiB, await memoryMiB());
      return !isRunning;
    },
    { withinMs: 900_000, everyMs: 1000 },
  );
  return { ...(await counting), peakMiB };
}

console.log(
  `The agent has ${Math.round(await memoryMiB())} MiB of anonymous memory; medians of ${rounds} runs`,
);
for (const text of ["/products/424242 ", "00 200", "GET"]) {
  const results = [[], []];
  for (let round = 0; round < rounds; round++) {
    results[0].push(await timed(`agent logs web --grep '${text}'`));
    results[1].push(await timed(`journalctl -q -u 'web@*' --case-sensitive=false --grep '${text}'`));
  }
  const [own, peer] = results.map((all) => median(all.map(({ seconds }) => seconds)));
  const peakMiB = Math.max(...results[0].map((each) => each.peakMiB));
  console.log(
    `${results[0][0].count} lines (journalctl ${results[1][0].count}): ${own.toFixed(1)} s against ${peer.toFixed(1)} s, ${(own / peer).toFixed(2)}; at most ${Math.round(peakMiB)} MiB`,
  );
}
