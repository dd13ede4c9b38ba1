/**
 * `node planned-client.ts LOG INTERVAL_MS IP...`: on each host, reads a page of WordPress, uploads a file and publishes a post, again and
 * again. It repeats nothing, and appends the outcome of every request to LOG.
 */
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { post, read, upload } from "./wordpress-requests.ts";

const [log, intervalMs, ...addresses] = process.argv.slice(2);

for (const [index, host] of addresses.entries())
  void (async () => {
    for (let serial = 1; ; serial++)
      for (const send of [read, upload, post]) {
        const [title, startedAt] = [`post${index}x${serial}`, Date.now()];
        const failure = await send(host, title, 60_000).then(
          () => ({}),
          ({ message, code }) => ({ error: message, code }),
        );
        appendFileSync(
          log,
          `${JSON.stringify({ host, kind: send.name, title, startedAt, endedAt: Date.now(), ...failure })}\n`,
        );
        await setTimeout(Number(intervalMs));
      }
  })();
