/** The v2 commands of etcdctl where the server is a few lines: flags, help, and which server is asked. What they print is test/compat's. */
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { type Test, test } from "tap";
import type { Command, Group } from "../../../../../src/cli/compat/etcdctl/command.ts";
import { text, whole, yes } from "../../../../../src/cli/compat/etcdctl/command.ts";
import { etcdctlFront } from "../../../../../src/cli/compat/etcdctl/front.ts";
import { wordsOf } from "../../../../../src/cli/compat/etcdctl/kv/txn-lines.ts";
import { v2Root } from "../../../../../src/cli/compat/etcdctl/v2/commands.ts";
import { parseV2Flags } from "../../../../../src/cli/compat/etcdctl/v2/line.ts";
import { call, type Seen } from "../../fake-terminal.ts";

const v2 = (line: string, more: Record<string, string> = {}): Promise<Seen> =>
  call(wordsOf(line), { ETCDCTL_API: "2", ...more }, { front: etcdctlFront });

/** The URL of a server that answers like this, and the requests that it got. */
async function serve(t: Test, answer: RequestListener): Promise<{ url: string; asked: string[] }> {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    asked.push(`${request.method} ${request.url}`);
    answer(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => {
    server.closeAllConnections();
    return new Promise((resolve) => server.close(resolve));
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, asked };
}

const changed = (key: string, modifiedIndex: number): string =>
  JSON.stringify({ action: "set", node: { key, value: "new", modifiedIndex, createdIndex: 1 } });

const nobody = "http://127.0.0.1:1";

function every(group: Group, path: readonly string[] = []): Array<[string, Command]> {
  return group.commands.flatMap((command): Array<[string, Command]> => {
    const own = [...path, command.name];
    return [[own.join(" "), command], ...("commands" in command ? every(command, own) : [])];
  });
}

test("every command has help with its flags, and examples that name a command", async (t) => {
  const all = every(v2Root);
  for (const [name, command] of all) {
    const { code, out } = await v2(`${name} --help`);
    t.equal(code, 0, name);
    t.match(out, command.summary);
    for (const flag of command.flags ?? []) t.match(out, `--${flag.name}`);
    for (const [line] of command.examples)
      t.ok(
        all.some(([each]) => line.startsWith(each)),
        line,
      );
  }
  t.match(await v2("help member add"), { code: 0, out: /^etcdctl member add NAME/ });
  t.match(await v2("--version"), { code: 0, out: /API version: 2/ });
});

test("flags stand anywhere among the words, and keep their order", async (t) => {
  const flags = [whole("ttl", ""), yes("in-order", ""), { ...text("roles", ""), short: "r" }];
  const read = (line: string) => {
    const { values, words } = parseV2Flags(line.split(" "), flags);
    return [words, Object.fromEntries(values)];
  };
  t.same(read("queue --in-order job"), [["queue", "job"], { "in-order": "true" }]);
  t.same(read("a -ttl 5 b --roles=x"), [["a", "b"], { ttl: "5", roles: "x" }]);
  t.same(read("a -5 -r y"), [["a", "-5"], { roles: "y" }]);
  t.same(read("-- -a --ttl"), [["-a", "--ttl"], {}]);
  t.throws(() => read("-5 a"), { message: "flag provided but not defined: -5" });
  t.throws(() => read("a --ttl x"), { message: 'invalid value "x" for flag -ttl: parse error' });
  t.throws(() => read("a --ttl"), { message: "flag needs an argument: -ttl" });
});

test("a flag of every command behind the command", async (t) => {
  const seen = await v2("backup --data-dir one --backup-dir two --endpoints http://h:1");
  t.match(seen, { code: 1, out: /^Incorrect Usage: flag provided .* \(must come before the command\):/s });
  t.match(
    seen.err,
    /--endpoints must come before the command: etcdctl --endpoints \.\.\. backup\nflag provided .*\n$/,
  );
  t.equal((await v2("backup --bogus")).err, "flag provided but not defined: -bogus\n");
});

test("a server that is away costs nothing, and nothing is done twice", async (t) => {
  const good = await serve(t, (_request, response) => void response.end(changed("/a", 5)));
  const away = `--no-sync --endpoints ${nobody},${good.url}`;
  t.match(await v2(`${away} mk a new`), { code: 0, out: "new\n" }, "nothing had been sent to the first");
  const broken = await serve(t, (request) => void request.socket.destroy());
  const first = `--no-sync --endpoints ${broken.url},${good.url}`;
  t.match(await v2(`${first} set a new`), { code: 0, out: "new\n" });
  good.asked.length = 0;
  t.match(await v2(`${first} mk a new`), { code: 4, err: "Error:  EOF\n" });
  t.same(good.asked, [], "the broken one may have done it");
  const slow = await serve(t, () => {});
  const late = await v2(`--timeout 50ms --no-sync --endpoints ${slow.url} get a`);
  t.match(late, { code: 4, err: "exceeded header timeout" });
});

test("members that cannot be reached do not hide the server that was named", async (t) => {
  const members = JSON.stringify({ members: [{ id: "1", name: "m", peerURLs: [], clientURLs: [nobody] }] });
  const server = await serve(t, ({ url }, response) => {
    response.end(url === "/v2/members" ? members : changed("/a", 5));
  });
  t.match(await v2(`--endpoints ${server.url}/ get a`), { code: 0, out: "new\n" });
  t.same(server.asked, ["GET /v2/members", "GET /v2/keys/a?quorum=false&recursive=false&sorted=false"]);
});

test("a wait that breaks off goes on behind what was seen", async (t) => {
  let waits = 0;
  const server = await serve(t, (_request, response) => {
    response.writeHead(200, { "x-etcd-index": "7" });
    if (waits++ > 0) response.end(changed("/a", 9));
    else response.flushHeaders();
    if (waits === 1) setImmediate(() => response.destroy());
  });
  t.match(await v2(`--no-sync --endpoints ${server.url} watch a`), { code: 0, out: "new\n" });
  t.match(server.asked[0], /waitIndex=0$/);
  t.match(server.asked[1], /waitIndex=8$/);
});

test("the environment says what no flag says, and passwords are not shown", async (t) => {
  const server = await serve(t, (_request, response) => void response.writeHead(201).end("{}"));
  const environment = {
    ETCDCTL_PEERS: nobody,
    ETCDCTL_ENDPOINTS: server.url,
    ETCDCTL_USERNAME: "root:secret",
  };
  const { code, err } = await v2("--debug --no-sync user add 'ann:her \"own'", environment);
  t.equal(code, 0, err);
  t.match(err, `curl -X PUT ${server.url}/v2/auth/users/ann`);
  t.notMatch(err, /secret|own/);
  t.match(await v2("get a", { ETCDCTL_API: "4" }), { code: 1, err: /unsupported API version/ });
});
