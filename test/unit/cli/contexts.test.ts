/** Contexts, ssh routes and the updates of credentials files. */
import { chmodSync, readFileSync, statSync } from "node:fs";
import { test } from "tap";
import { contextPath, selectContext } from "../../../src/cli/context/contexts.ts";
import {
  learnServers,
  readCredentials,
  savePrivate,
  variablePath,
} from "../../../src/cli/context/credentials-file.ts";
import { chosenRoute, destinationsOf, parseRoute, routeText } from "../../../src/cli/context/ssh-route.ts";
import { completeConnection } from "../../../src/cli/default-connection.ts";

const [a, b, c] = [1, 2, 3].map((host) => `https://10.0.0.${host}:2379`);
const fileOf = (endpoints: string): string =>
  `# Argosy credentials.\n# endpoints: ${endpoints}\n-----END PRIVATE KEY-----\n-----END CERTIFICATE-----\n`;

test("a route holds only users and hosts", async (t) => {
  for (const text of ["-v", "u@-v", "10.0.0.1=-v", "Port=22", "u@h -v", "u@$(h)", "u@%h", "ssh://-v", "u,"])
    t.throws(() => parseRoute(text, "--ssh"), /is not USER/, text);
  for (const address of ["-v", "a;b"])
    t.throws(() => destinationsOf(parseRoute("u", ""), address, []), /not a host address/);
});

test("the logins of a server", async (t) => {
  const route = parseRoute("root,10.0.0.1=one,10.0.0.9=ssh://root@worker:2222", "");
  const servers = ["10.0.0.1", "10.0.0.2"];
  t.same(destinationsOf(route, "10.0.0.1", servers), ["one"]);
  t.same(destinationsOf(route, "10.0.0.2", servers), ["one", "root@10.0.0.2"]);
  t.same(destinationsOf(chosenRoute("u@jump", route), "10.0.0.1", servers), ["u@jump"]);
  t.equal(routeText(chosenRoute("ci", route)), "ci,10.0.0.1=ci@one,10.0.0.9=ssh://ci@worker:2222");
  t.equal(chosenRoute("none", route), null);
});

test("credentials learn servers", async (t) => {
  const path = `${t.testdir()}/file`;
  savePrivate(path, fileOf(a));
  const learn = (reached: string, reported?: string): string => {
    learnServers(readCredentials(path), reached, reported);
    return readFileSync(path, "utf8");
  };
  t.equal(learn(a, `${a},${b},${c}`), fileOf(`${a},${b},${c}`));
  t.equal(learn(b), fileOf(`${b},${a},${c}`), "a response without the list");
  t.equal(learn(c, `${b},${c}`), fileOf(`${c},${b}`), "a removed server");
  for (const bad of ["", "http://10.0.0.1:2379", "https://-v:1", `${a}\n# ssh: u`])
    t.equal(learn(c, bad), fileOf(`${c},${b}`));
  const file = readCredentials(path);
  for (const servers of [c, `${b},${c}`]) learnServers(file, c, servers);
  t.equal(readCredentials(path).endpoints, file.endpoints, "two changes during one command");
  t.equal(statSync(path).mode & 0o777, 0o600);
  chmodSync(path, 0o400);
  t.equal(learn(a, a), fileOf(`${c},${b}`), "a read-only file");
});

test("credentials in a variable", async (t) => {
  const text = fileOf(a);
  for (const value of [text.trim(), btoa(text), text.replaceAll("\n", "\r\n"), text.replaceAll("\n", "\\n")])
    t.equal(readCredentials(variablePath, { AGENT_CREDENTIALS_DATA: value }).endpoints, a);
  t.throws(
    () => readCredentials(variablePath, { AGENT_CREDENTIALS_DATA: text.replaceAll("\n", "\r") }),
    /CR alone/,
  );
  for (const value of [text, btoa(text)]) t.throws(() => readCredentials(value), /^[^#]*take a path/);
});

test("the choice of a cluster", async (t) => {
  const home = { USERPROFILE: t.testdir(), AGENT_ADMIN_SOCKET: `${t.testdirName}/none` };
  const chosen = (more = {}) => completeConnection({}, { ...home, ...more }).endpoint;
  savePrivate(contextPath("default", home), fileOf(a));
  savePrivate(contextPath("b", home), fileOf(b));
  t.equal(chosen(), a);
  selectContext("b", home);
  t.equal(chosen(), b);
  t.equal(chosen({ AGENT_CONTEXT: "default" }), a);
  t.equal(chosen({ AGENT_CREDENTIALS_DATA: fileOf(c) }), c);
  t.throws(() => chosen({ AGENT_CREDENTIALS_DATA: "" }), /must hold a credentials file/);
  t.throws(() => chosen({ AGENT_CONTEXT: "../credentials" }), /not a context name/);
  selectContext("removed", home);
  t.throws(() => chosen(), /no context named removed/);
});
