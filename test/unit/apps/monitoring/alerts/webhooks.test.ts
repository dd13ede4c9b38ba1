/** The requests to each kind of webhook, and receivers that misbehave. */
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "tap";
import {
  errorOf,
  guessFormat,
  parseWebhookUrl,
  requestOf,
  retryDelayMs,
} from "../../../../../src/apps/monitoring/alerts/core/webhooks.ts";
import { post } from "../../../../../src/apps/monitoring/alerts/shell/post.ts";
import { HttpClient } from "../../../../../src/host/outgoing/http-client.ts";

const messageOf = (text, count = 1) => ({
  ...{ id: 3, time: 5, resolved: [], omitted: { firing: 0, resolved: 0 } },
  firing: Array.from({ length: count }, () => ({
    severity: "critical",
    message: text,
    command: "agent status",
  })),
});

test("the format follows from the URL", async (t) => {
  for (const [url, format] of [
    ["https://hooks.slack.com/services/T/B/x", "slack"],
    ["https://discord.com/api/webhooks/1/x", "discord"],
    ["https://discord.com/api/webhooks/1/x/slack", "slack"],
    ["HTTPS://ntfy.example.com/topic", "ntfy"],
    ["https://hc-ping.com/x", "heartbeat"],
    ["https://notdiscord.com/x", "json"],
  ])
    t.equal(guessFormat(parseWebhookUrl(url)), format, url);
  for (const url of [
    "",
    "ntfy.sh/secret",
    "ftp://a/secret",
    "https://a/secret\nb",
    `https://a/${"secret".repeat(400)}`,
  ])
    t.throws(() => parseWebhookUrl(url), { message: /^the URL of an alert must(?!.*secret)/ });
});

test("text stays text", async (t) => {
  const message = messageOf("<!channel> @everyone *a* [b](c) `d` & é");
  t.hasStrict(JSON.parse(requestOf("slack", message, "c").body), {
    text: "Argosy: 1 problem\nCRITICAL: &lt;!channel&gt; @everyone *a* [b](c) `d` &amp; é; run agent status",
    mrkdwn: false,
  });
  const discord = JSON.parse(requestOf("discord", message, "c").body);
  t.match(discord.content, "\\<!channel\\> @everyone \\*a\\* \\[b\\](c) \\`d\\`");
  t.strictSame(discord.allowed_mentions, { parse: [] });
  t.hasStrict(requestOf("ntfy", message, "c").headers, { title: "Argosy: 1 problem", priority: "high" });
  t.hasStrict(JSON.parse(requestOf("json", message, "c").body), {
    id: "c-3",
    status: "firing",
    firing: message.firing,
  });
});

test("long messages fit the receivers' limits", async (t) => {
  const message = messageOf("<é".repeat(200), 20);
  const body = (format) => requestOf(format, message, "c").body;
  for (const [text, max] of [
    [JSON.parse(body("discord")).content, 2000],
    [JSON.parse(body("slack")).text, 4000],
    [body("ntfy"), 4095],
  ]) {
    t.ok(Buffer.byteLength(text) <= max);
    t.match(text, /CRITICAL.*\nand more; run agent status$/s);
  }
});

test("receivers that misbehave", async (t) => {
  const paths = [];
  const server = createServer((request, response) => {
    paths.push(request.url);
    if (request.url === "/hang") return;
    if (request.url === "/reset") return request.socket.destroy();
    if (request.url === "/auth")
      return response.writeHead(request.headers.authorization === "Basic dTpw" ? 204 : 401).end();
    response.writeHead(Number(request.url.slice(1)), { location: "/elsewhere", "retry-after": "77" });
    const flood = () => response.write(Buffer.alloc(1 << 16), (error) => error || flood());
    flood();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  const place = `127.0.0.1:${server.address().port}`;
  const send = (url, timeoutMs = 60_000) =>
    post(new HttpClient({}), url, requestOf("json", messageOf("x"), "c"), timeoutMs);
  for (const [url, error] of [
    [`http://${place}/200`, /^null$/],
    [`http://u:p@${place}/auth`, /^null$/],
    [`http://u:%zz@${place}/auth`, /status 401/],
    [`http://${place}/302`, /redirects are not followed/],
    [`http://${place}/404`, /check the URL/],
    [`http://${place}/503`, /^status 503$/],
    [`http://${place}/reset`, /connection was closed/],
    [`https://${place}/200`, /does not speak TLS/],
  ])
    t.match(String(errorOf(await send(url))), error, url);
  t.equal(errorOf(await send(`http://${place}/hang`, 100)), "no response within 0.1 s");
  t.equal(retryDelayMs(await send(`http://${place}/429`), { failures: 1, ageMs: 0 }), 77_000);
  t.notOk(paths.includes("/elsewhere"));
});

test("retries are bounded", async (t) => {
  for (const [result, failures, ageMs, delayMs] of [
    [{ status: 500 }, 1, 0, 5000],
    [{ failure: "x" }, 50, 0, 300_000],
    [{ status: 429, retryAfterMs: 1e12 }, 9, 0, 900_000],
    [{ status: 404 }, 2, 0, 10_000],
    [{ status: 404 }, 3, 0, null],
    [{ status: 500 }, 1, 6 * 3_600_000, null],
  ])
    t.equal(retryDelayMs(result, { failures, ageMs }), delayMs);
});
