/** What the agent's port and `agent ui` serve, and what they reject. test/lab/dashboard.test.ts drives the page itself. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { request } from "node:http";
import { buffer } from "node:stream/consumers";
import { test } from "tap";
import { BuiltAgent, base64, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { until } from "../support/until.ts";

async function send(endpoint: string, path: string, headers = {}, body?: string) {
  const [response] = await once(
    request(`http://${endpoint}`, {
      path,
      headers,
      method: body === undefined ? "GET" : "POST",
      agent: false,
    }).end(body),
    "response",
  );
  const bytes = await buffer(response);
  return { status: response.statusCode, headers: response.headers, bytes, text: bytes.toString() };
}

async function startUi(t, ...flags: string[]) {
  const child = spawn(builtExecutable, ["ui", "--port", "0", ...flags]);
  t.teardown(() => child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (text) => {
    output += text;
  });
  const link = async (number: number) => {
    const links = () => [...output.matchAll(/http:\/\/(\S+)\/ui\/#login=(\S+)\n/g)];
    await until("a link is printed", () => links().length > number);
    return links()[number].slice(1);
  };
  const [endpoint, code] = await link(0);
  const logIn = (secret: string) => send(endpoint, "/ui/login", { "x-argosy-token": secret }, "");
  const session = { "x-argosy-token": JSON.parse((await logIn(code)).text).token };
  return { child, endpoint, code, link, logIn, session };
}

test("the dashboard's servers", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start();
  const url = `http://${agent.endpoint}`;

  await t.test("the agent serves the page", async (t) => {
    let total = 0;
    for (const file of ["", "app.js", "terminal.js", "app.css", "icon.svg"]) {
      const { status, headers, bytes } = await send(agent.endpoint, `/ui/${file}`, {
        "accept-encoding": "gzip",
      });
      t.match(
        { status, ...headers },
        {
          status: 200,
          "content-encoding": "gzip",
          "content-security-policy": /^default-src 'none'.*frame-ancestors 'none'/,
        },
      );
      total += bytes.length;
    }
    t.ok(total < 200_000, `${total} bytes compressed`);
    t.match((await send(agent.endpoint, "/ui/")).text, "<title>Argosy</title>");
    t.match(await send(agent.endpoint, "/ui"), { status: 302, headers: { location: "ui/" } });
    t.match(await send(agent.endpoint, "/ui/..%2fudp-tunnel.worker.ts"), { status: 404 });
    t.match(await send(agent.endpoint, "/ui/", { host: "rebound.example" }), {
      status: 421,
      text: /--host-whitelist/,
    });
  });

  await t.test("agent ui admits only its own page, after a login", async (t) => {
    const { child, endpoint, code, link, logIn, session } = await startUi(t, "--endpoint", url);
    const status = async (headers, path = "/argosy/v1/status", body?: string) =>
      (await send(endpoint, path, headers, body)).status;
    t.equal(await status(session), 200);
    t.equal(
      await status({ ...session, host: "localhost:9999", origin: "http://localhost:9999" }),
      200,
      "through a tunnel with another port",
    );
    t.equal(await status({}), 401);
    t.equal(await status({ "x-argosy-token": code }), 401, "a code is not a session");
    t.equal((await logIn(code)).status, 401, "and works once");
    t.equal(await status({ ...session, host: "rebound.example" }), 421);
    t.equal(await status({ ...session, origin: "http://127.0.0.1:1" }), 403);
    for (const path of [
      "/argosy/v1/recovery-key",
      "/argosy/v1/services/../tokens",
      "/argosy/v1/services/%2e%2e/tokens",
      "//127.0.0.1:1/metrics",
    ])
      t.match(await send(endpoint, path, session, "{}"), { status: 404, text: /ui.not-forwarded/ }, path);
    t.equal(await status(session, "/v3/kv/txn", "x".repeat(1024 * 1024 + 1)), 413);
    child.stdin.write("\n");
    t.equal((await logIn((await link(1))[1])).status, 200, "Enter prints another link");
    t.match(await agent.shell(`agent ui --port ${endpoint.split(":")[1]}`), {
      code: 1,
      stderr: /choose another port with --port/,
    });
    const json = await agent.shell(
      "agent ui --port 0 -o json > link & until [ -s link ]; do sleep 0.05; done; kill $!; cat link",
    );
    t.match(JSON.parse(json.stdout), { url: /#login=/, role: "admin" });
    t.match(await agent.shell("agent ui --port http"), { code: 2, stderr: /not a port number/ });
    child.kill("SIGINT");
    t.same(await once(child, "exit"), [0, null]);
  });

  await t.test("with passwords, agent ui logs in for the page", async (t) => {
    const setUp =
      await agent.shell(`set -e; agent put k v; agent user add root:secret; agent user grant-role root root
      agent user add reader:secret; agent role add reader; agent role grant-permission reader --prefix read /; agent user grant-role reader reader
      agent auth enable`);
    t.equal(setUp.code, 0, setUp.stderr);
    t.match(await agent.shell("agent ui"), { code: 1, stderr: /requires authentication; pass --user/ });
    t.equal((await send(agent.endpoint, "/ui/")).status, 200, "the files hold no data, and stay open");
    for (const [user, role, status] of [
      ["root", "admin", 200],
      ["reader", "viewer", 403],
    ]) {
      const { endpoint, session } = await startUi(t, "--endpoint", url, "--user", `${user}:secret`);
      t.match(JSON.parse((await send(endpoint, "/argosy/v1/whoami", session)).text), { role });
      t.match(await send(endpoint, "/v3/kv/range", session, JSON.stringify({ key: base64("k") })), {
        status,
      });
    }
  });
});
