/** What a runtime may say to the plugin, and the error for everything else. */
import { test } from "tap";
import { parseCall } from "../../../../../src/network/core/cni/call.ts";
import { CniError } from "../../../../../src/network/core/cni/errors.ts";
import { failure, versions } from "../../../../../src/network/core/cni/reply.ts";

const environment = {
  CNI_COMMAND: "ADD",
  CNI_CONTAINERID: "c1",
  CNI_NETNS: "/run/netns/c1",
  CNI_IFNAME: "eth0",
  CNI_ARGS: "IgnoreUnknown=1;K8S_POD_NAME=web=1",
  CNI_PATH: "/opt/cni/bin:/usr/lib/cni",
};
const config = { cniVersion: "1.0.0", name: "net", type: "argosy" };

test("a call as runtimes make it", async (t) => {
  const call = parseCall(environment, JSON.stringify(config));
  t.match(call, {
    command: "ADD",
    version: "1.0.0",
    name: "net",
    attachment: { containerId: "c1", ifname: "eth0" },
    netns: "/run/netns/c1",
    pluginDirectories: ["/opt/cni/bin", "/usr/lib/cni"],
  });
  t.same(
    [...call.args],
    [
      ["IgnoreUnknown", "1"],
      ["K8S_POD_NAME", "web=1"],
    ],
  );
});

test("DEL of a container whose namespace is gone", async (t) => {
  const { netns } = parseCall({ ...environment, CNI_COMMAND: "DEL", CNI_NETNS: "" }, JSON.stringify(config));
  t.equal(netns, null);
});

test("ADD and DEL accept the oldest versions, and no version means 0.1.0", async (t) => {
  for (const CNI_COMMAND of ["ADD", "DEL"])
    for (const cniVersion of [undefined, null, "", "0.1.0", "0.2.0"]) {
      const call = parseCall({ ...environment, CNI_COMMAND }, JSON.stringify({ ...config, cniVersion }));
      t.equal(call.version, cniVersion || "0.1.0");
    }
});

/** What is changed, the error's number, and a part of its message. */
const wrong: ReadonlyArray<[change: object, input: string, number: number, message: string]> = [
  [{}, "", 6, "no configuration on standard input"],
  [{}, "{", 6, "not valid JSON"],
  [{}, "[]", 6, "not a JSON object"],
  [{ CNI_COMMAND: "CHECK" }, '{"name":"net"}', 1, "the configuration specifies 0.1.0"],
  [{}, '{"cniVersion":"2.0.0","name":"net"}', 1, '"2.0.0" is not supported'],
  [{}, '{"cniVersion":"1.0.0"}', 7, "network name is missing"],
  [{}, '{"cniVersion":"1.0.0","name":"../x"}', 7, '"../x" is not valid'],
  [{ CNI_COMMAND: undefined }, "{}", 4, "CNI_COMMAND is missing"],
  [{ CNI_COMMAND: "UPDATE" }, "{}", 4, "unknown CNI_COMMAND UPDATE"],
  [{ CNI_NETNS: "", CNI_IFNAME: undefined }, "{}", 4, "ADD requires CNI_NETNS, CNI_IFNAME"],
  [{ CNI_CONTAINERID: "../../etc" }, JSON.stringify(config), 4, "CNI_CONTAINERID"],
  [{ CNI_IFNAME: "a name that is too long" }, JSON.stringify(config), 4, "CNI_IFNAME"],
  [{ CNI_IFNAME: ".." }, JSON.stringify(config), 4, "CNI_IFNAME"],
  [{ CNI_ARGS: "alone" }, JSON.stringify(config), 4, "KEY=VALUE"],
  [{ CNI_COMMAND: "GC" }, JSON.stringify(config), 1, "GC requires cniVersion 1.1.0"],
  [{ CNI_COMMAND: "CHECK" }, '{"cniVersion":"0.3.1","name":"net"}', 1, "CHECK requires cniVersion 0.4.0"],
];

for (const [change, input, number, message] of wrong) {
  test(`refused: ${message}`, async (t) => {
    try {
      parseCall({ ...environment, ...change }, input);
      t.fail("was taken");
    } catch (error) {
      t.ok(error instanceof CniError);
      const { exitCode, output } = failure(error, input);
      const answer = JSON.parse(output);
      t.equal(exitCode, 1);
      t.equal(answer.code, number);
      t.ok(answer.msg.includes(message), answer.msg);
    }
  });
}

test("errors and versions are in the version that was asked for", async (t) => {
  const input = '{"cniVersion":"0.4.0"}';
  t.equal(JSON.parse(failure(new Error("x"), input).output).cniVersion, "0.4.0");
  t.same(JSON.parse(versions(input).output), {
    cniVersion: "0.4.0",
    supportedVersions: ["0.1.0", "0.2.0", "0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"],
  });
  t.equal(JSON.parse(failure(new Error("x"), "").output).cniVersion, "1.1.0");
});
