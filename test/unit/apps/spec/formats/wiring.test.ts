/** Ports, mounts and the relations between services. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { compose, quadlet, read } from "./files.ts";

/** `spec` is part of the first service, or null if the files are rejected. */
async function check(t, cases: [files: Record<string, string>, spec: object | null, message?: RegExp][]) {
  for (const [files, spec, message] of cases) {
    const { specs, said } = await read(t, files);
    t.hasStrict({ spec: specs?.[0] ?? null }, { spec }, JSON.stringify(files));
    if (message) t.match(said, message);
  }
}

test("ports", async (t) => {
  const tcp = (hostPort: number, port: number, rest = {}) => ({ hostPort, port, protocol: "tcp", ...rest });
  for (const [keys, expected] of [
    ["[80]", [tcp(80, 80, { assigned: true })]],
    ["[127.0.0.1::80]", [tcp(80, 80, { address: "127.0.0.1", assigned: true })]],
    ["['[::1]:1:2']", [tcp(1, 2, { address: "127.0.0.1" })]],
    ["[0.0.0.0:1:2, '[::]:1:2']", [tcp(1, 2)]],
    ["[1-2:3-4]", [tcp(1, 3), tcp(2, 4)]],
    ["[1-9:80/UDP]", [tcp(1, 80, { protocol: "udp" })]],
    ["[1:2], network_mode: host", []],
    ["[1:2], network_mode: none", []],
    ["[127.0.0.2:1:2]", /cannot be published on/],
    ["['[fd00::1]:1:2']", /cannot be published on/],
    ["[1-2:3-5]", /differ in length/],
    ["[1-513]", /1 to 512 ports/],
    ["[1:2/sctp]", /expected/],
    ["[1:2, 1:3]", /listed twice/],
  ]) {
    const { specs, said } = await read(t, compose(`ports: ${keys}`));
    if (Array.isArray(expected)) t.strictSame(specs?.[0].publish, expected, keys);
    else t.match(!specs && said, expected, keys);
  }
});

test("mounts", (t) => {
  const declared = (options: string) => compose("volumes: ['v:/a:ro,nosuid']", `volumes: {v: {${options}}}`);
  const unit = (lines: string) => ({ ...quadlet("Volume=v.volume:/a"), "v.volume": `[Volume]\n${lines}` });
  return check(t, [
    [compose("volumes: [/var/x]"), { volumes: [{ source: "a.var.x" }] }],
    [compose("volumes: [/x], scale: 2"), { container: { scratchPaths: ["/x"] } }],
    [compose("volumes: [/run/docker.sock:/s]"), {}, /will not work/],
    [compose("volumes: [/a:/a:O]"), null, /option "O"/],
    [compose("volumes: [/a:ro]"), null, /absolute path/],
    [declared("external: true"), { volumes: [{ owner: "external.default" }] }],
    [declared("driver: cloud"), null, /plugin cloud/],
    [
      declared("driver_opts: {o: 'bind,noexec', device: /x}"),
      { volumes: [{ source: "/x", readOnly: true, options: ["noexec", "nosuid"] }] },
    ],
    [declared("driver_opts: {type: tmpfs}"), { container: { tmpfs: ["/a:ro,nosuid,notmpcopyup,noexec"] } }],
    [
      declared("driver_opts: {type: nfs, o: addr=nas, device: ':/x'}"),
      { container: { remoteVolumes: [{ device: "nas:/x", options: "addr=nas,nosuid", readOnly: true }] } },
    ],
    [
      unit("Device=/dev/sdb\nType=ext4"),
      { volumes: [{ source: "v" }] },
      /warning.*Device: it is not applied/,
    ],
    [unit("User=1"), { volumes: [{ source: "v" }] }, /warning.*add :U/],
    [unit("Device=/x\nOptions=bind"), { volumes: [{ source: "/x" }] }, /warning.*copy that data/],
  ]);
});

test("relations", (t) => {
  const fixed = "networks: {default: {ipv4_address: 10.0.0.2}}";
  return check(t, [
    [compose(["volumes: [v:/a:ro]", "volumes: [v:/b]"]), { volumes: [{ owner: "b" }] }],
    [
      compose(["volumes_from: [b:ro]", "volumes: [v:/b]"]),
      { volumes: [{ owner: "b", readOnly: true }], dependsOn: ["b"] },
    ],
    [compose(["volumes_from: [b]", ""]), null, /cannot be inherited/],
    [compose(["network_mode: service:b", ""]), { pod: "b", dependsOn: ["b"] }],
    [compose(["network_mode: service:b", "network_mode: host"]), { network: "host", pod: undefined }],
    [compose("network_mode: service:b"), null, /not part of this deploy/],
    [compose(["", "depends_on: {a: {condition: service_completed_successfully}}"]), { mode: "job" }],
    [compose([fixed, "dns: 10.0.0.2"]), null, /b uses 10.0.0.2/],
    [compose([fixed, "dns: 10.0.0.20"]), {}, /warning.*fixed address/],
    [compose("healthcheck: {test: a, start_period: 10m}"), { rollout: { deadlineMs: 910_000 } }],
    [
      compose("volumes: [v:/a], deploy: {update_config: {order: start-first}}"),
      { rollout: { order: null } },
      /stops first/,
    ],
    [
      { ...quadlet("Volume=v:/a"), ...quadlet("Volume=v:/a\n[X-Deploy]\nReplicas=2", "b") },
      { volumes: [{ owner: undefined }] },
      /its own volume/,
    ],
    [
      { ...quadlet("[Unit]\nBindsTo=b.service\nPartOf=b.service"), ...quadlet("", "b") },
      { unit: [{ name: "PartOf" }] },
      /BindsTo: this service does not wait/,
    ],
    [quadlet("Network=pasta:-T,5432"), null, /option -T/],
    [
      { ...quadlet("Network=n.network"), "n.network": "[Network]\nOptions=no_default_route=1" },
      null,
      /Options= is not supported/,
    ],
  ]);
});

test("a file that is not deployed does not make its neighbour invalid", async (t) => {
  const { specs } = await read(t, quadlet("[X-Deploy]\nReplicas=2"), (directory) =>
    writeFileSync(join(directory, "b.container"), "[Container]\nNetwork=a.container"),
  );
  t.equal(specs?.[0].replicas, 2);
});

test("a partial deploy needs only the env files of the services that it may start", async (t) => {
  const files = compose(["init: true", "depends_on: [c]", "env_file: missing.env"]);
  const said = async (...only: string[]) => (await read(t, files, undefined, { only })).said;
  t.equal(await said("a"), "");
  for (const only of [["b"], ["c"], []])
    t.match(await said(...only), /c\.yaml, line 4: services\.c\.env_file: .*missing\.env does not exist/);
});

test("users and host names that Docker accepts", async (t) => {
  for (const [keys, container, aliases] of [
    ["user: ':'", { user: "0" }],
    ["user: '1000:'", { user: "1000" }],
    ["user: ':1000'", { user: "0:1000" }],
    ["hostname: 'git.test:8080'", { hostName: "git.test:8080" }],
    ["hostname: My Server", { hostName: "My Server" }],
    ["hostname: mail, domainname: a.test", { hostName: "mail.a.test" }, ["mail.a.test", "mail"]],
    ["hostname: mail.a.test, domainname: a.test", { hostName: "mail.a.test" }, ["mail.a.test"]],
  ]) {
    const { specs } = await read(t, compose(keys));
    t.has(specs[0].container, container, keys);
    t.same(specs[0].aliases, aliases, keys);
  }
});
