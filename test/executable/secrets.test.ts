/** Secrets in a cluster made by `agent init`: commands, delivery to a worker, and restores. */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { settingsOptions } from "../../src/apps/spec/model/replica-unit.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { rawRequest } from "../support/raw-request.ts";

test("secrets", { skip: notBuilt, timeout: 120_000 }, async (t) => {
  const cluster = await initializedCluster(t);
  const { agent, must, directory, address } = cluster;
  const text = randomBytes(18).toString("hex");
  const value = Buffer.concat([Buffer.from(text), Buffer.of(0, 0xff, 10)]);
  writeFileSync(join(directory, "value"), value);
  t.equal(await must("secret create db --file value"), "Created secret db");
  t.match(await agent("secret create big --file /dev/zero"), { code: 1, stderr: /limit of 64 KiB/ });
  t.equal(await must("secret update db --file value"), "Updated secret db");
  t.match(await must("secret list"), /^NAME +VERSION +CREATED +UPDATED\ndb +2 /);

  const admin = (host: string, ...request) => rawRequest(`unix://${cluster.socketOf(host)}`, ...request);
  const malformed = await admin("s1", "POST", "/argosy/v1/secrets", `{"value":${text}`);
  t.match(malformed, { status: 400, text: /must be a JSON object/ });

  const token = await must("token create --role worker");
  const [assigned, other] = [await cluster.enter("w1", 2, token), await cluster.enter("w2", 3, token)];
  const options = [
    { section: "Service", name: "ExecStart", value: "/bin/true" },
    ...settingsOptions({ secrets: [{ name: "db", target: "db", version: 2 }] } as never),
  ];
  await admin(
    "s1",
    "PUT",
    "/fleet/v1/units/web@1.service",
    JSON.stringify({ desiredState: "loaded", options }),
  );
  await must(`put /_coreos.com/fleet/job/web@1.service/target ${assigned.machineId}`);
  const fetchAs = ({ tls }, path: string, server = 1) =>
    cluster.call(server, tls, "GET", `/self/secrets/${path}`);
  const delivered = { status: 200, text: JSON.stringify({ value: value.toString("base64") }) };
  t.strictSame(await fetchAs(assigned, "web@1.service/db/2"), delivered);
  t.match(await fetchAs(other, "web@1.service/db/2"), {
    status: 404,
    text: /not assigned to the calling host/,
  });
  t.match(await fetchAs(assigned, "web@1.service/db/1"), { status: 404, text: /does not use version 1/ });
  t.equal(
    (await admin("s1", "GET", "/argosy/v1/self/secrets/web@1.service/db/2")).status,
    404,
    "an admin is not a host",
  );

  await must("snapshot save backup");
  const files = readdirSync(join(directory, "s1"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  const stored = Buffer.concat([...files, join(directory, "backup")].map((path) => readFileSync(path)));
  t.ok(stored.includes("/_argosy/secrets/values/db/2"), "the search sees the store's contents");
  t.match(cluster.server.log, /POST \/argosy\/v1\/secrets.*"name":"db"/, "the change is audited");
  for (const form of [text, Buffer.from(text).toString("base64")])
    t.notOk(stored.includes(form) || cluster.server.log.includes(form), "the value is in no file or log");

  const restore = async (name: string, number: number, flag: string): Promise<void> => {
    await must(
      `init --no-service --name ${name} --data-dir ${name} --advertise ${address(number)} --from-snapshot backup ${flag}`,
      name,
    );
    await cluster.run(name);
  };
  await Promise.all([restore("r1", 4, "--recovery-key-file s1/cluster.key"), restore("r2", 5, "--new-ca")]);
  t.strictSame(
    await fetchAs(assigned, "web@1.service/db/2", 4),
    delivered,
    "the recovery key keeps the secrets",
  );
  t.strictSame(
    JSON.parse((await admin("r2", "GET", "/argosy/v1/secrets")).text),
    { secrets: [] },
    "a new CA drops them",
  );
  t.match(JSON.parse(await must("secret create db --file value -o json", "r2")), { version: 3 });

  t.equal(await must("secret remove db"), "Removed secret db");
  t.match(await fetchAs(assigned, "web@1.service/db/2"), { status: 404, text: /no longer exists/ });
});
