/** The example address commands, against mocks of https://docs.hetzner.cloud and https://developers.cloudflare.com/api. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type Test, test } from "tap";
import { commandRunner } from "../../../../../src/apps/traffic/ingress/address/shell/command.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";

const skip = ["curl", "jq"].some((name) => !new Commands().find(name)) && "needs curl and jq";
const [h1, h2, h3] = [1, 2, 3].map((number) => `h${number}=10.0.0.${number}`);

/** A request without a result gets status 404. */
async function mock(t: Test, handle: (request: string, body) => object | undefined): Promise<string> {
  const server = createServer(async (request, response) => {
    const { method, url, headers } = request;
    const body =
      headers["content-type"] === "application/json" && JSON.parse((await text(request)) || "null");
    const isAllowed = headers.authorization === "Bearer token";
    const result = isAllowed && handle(`${method} ${url}`, body);
    response
      .writeHead(result ? 200 : isAllowed ? 404 : 401)
      .end(JSON.stringify(result || { success: false }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

function run(example: string, variables: string, args: string[]) {
  const secrets = {
    currentVersions: async () => new Map([["cloud", 1]]),
    read: async () => Buffer.from(variables),
  };
  const settings = {
    addressCommand: join(import.meta.dirname, "../../../../../examples", example),
    addressSecret: "cloud",
  };
  return commandRunner(secrets, silent)({ settings, args }, new AbortController().signal);
}

test("a Hetzner floating IP follows the holder", { skip }, async (t) => {
  const assigned: number[] = [];
  let status = "success";
  const url = await mock(t, (request, body) => {
    if (request.startsWith("GET /servers?name="))
      return { servers: [1, 2].filter((id) => request.endsWith(`=h${id}`)).map((id) => ({ id })) };
    if (request === "GET /floating_ips/7") return { floating_ip: { id: 7, server: assigned.at(-1) ?? null } };
    if (request === "GET /actions/13") return { action: { id: 13, status } };
    if (request !== "POST /floating_ips/7/actions/assign") return undefined;
    assigned.push(body.server);
    return { action: { id: 13, status: "running", error: null } };
  });
  const move = (holder: string, token = "token") =>
    run("hetzner-floating-ip.sh", `HCLOUD_ENDPOINT=${url}\nHCLOUD_TOKEN=${token}\nFLOATING_IP_ID=7`, [
      holder,
      h1,
      h2,
    ]);
  t.same([await move(h2), await move(h2)], [undefined, undefined]);
  for (const token of ['"token"', "'token' # new", "token  # new", "old\rexport HCLOUD_TOKEN=token"])
    t.equal(await move(h2, token), undefined, JSON.stringify(token));
  t.match(await move(h3), /exited with status 1 for h3/, "an unknown server");
  t.match(await move(h1, "expired"), /exited with status/);
  t.strictSame(assigned, [2], "only a change is written");
  status = "error";
  t.match(await move(h1), /exited with status 1/, "an action that fails later");
});

test("Cloudflare's records follow the healthy hosts", { skip }, async (t) => {
  let records = [{ id: "old", content: "10.0.0.3", proxied: true }];
  let batches = 0;
  const url = await mock(t, (request, body) => {
    if (request.startsWith("GET /zones/z/dns_records?type=A&name.exact=example.com&"))
      return { success: true, result: records };
    if (request !== "POST /zones/z/dns_records/batch") return undefined;
    batches++;
    records = records.filter(({ id }) => !body.deletes.some((each) => each.id === id));
    records.push(...body.posts.map((each) => ({ ...each, id: `${batches} ${each.content}` })));
    return { success: true, result: body };
  });
  const point = (hosts: string[], more = "") =>
    run(
      "cloudflare-dns.sh",
      `CLOUDFLARE_BASE_URL=${url}\nCLOUDFLARE_API_TOKEN=token\nZONE_ID=z\nRECORD_NAME=example.com\n${more}`,
      [h1, ...hosts],
    );
  const contents = () => records.map(({ content }) => content);
  t.same([await point([h1, h2]), await point([h1, h2])], [undefined, undefined]);
  t.same(contents(), ["10.0.0.1", "10.0.0.2"]);
  t.match(records[0], { type: "A", name: "example.com", proxied: true });
  t.match(await point([]), /exited/);
  t.match(await point([h1], "CLOUDFLARE_API_TOKEN=expired"), /exited/);
  t.match(
    await point([h1], "PUBLIC_IPS=h2=192.0.2.2"),
    /exited/,
    "a private address is not published by mistake",
  );
  t.match(await point([h1], "no variable"), /--address-secret has a line that is not NAME=VALUE/);
  t.equal(batches, 1);
  await point([h1], "PUBLIC_IPS=h1=192.0.2.1 h2=192.0.2.2");
  t.same(contents(), ["192.0.2.1"]);
});
