/**
 * `node standby-client.ts LOG INTERVAL_MS IP...`: uploads a file to WordPress and then publishes a post that names it, again and again.
 * It appends each post that was acknowledged to LOG, and tries the next host after a failure.
 */
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { post, upload } from "./wordpress-requests.ts";

const [log, intervalMs, ...addresses] = process.argv.slice(2);

for (let serial = 1, turn = 0; ; serial++) {
  const [title, host, startedAt] = [`post${serial}`, addresses[turn % addresses.length], Date.now()];
  try {
    await upload(host, title, 5000);
    await post(host, title, 5000);
    appendFileSync(log, `${JSON.stringify({ title, startedAt, endedAt: Date.now() })}\n`);
  } catch (error) {
    console.log(`${title} on ${host}: ${error.message}`);
    turn++;
  }
  await setTimeout(Number(intervalMs));
}
