/** A server of an earlier release cannot limit deployers and metrics readers, so it must not accept them. */
import { test } from "tap";
import { newKeyPair } from "../../src/trust/host/ca.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { release, releasedCommits } from "./releases.ts";

const released = await release(releasedCommits.projects);

test("release 0.3.0 rejects the limited roles", {
  skip: notBuilt || released.skip,
  timeout: 120_000,
}, async (t) => {
  const { must, run, read, call, server } = await initializedCluster(t, [], released.executable);
  await server.stop();
  const current = await run("s1", [], builtExecutable);
  await must("credentials create admin --role admin");
  const { publicKey, privateKey: key } = newKeyPair();
  const admin = { cert: read("admin.credentials"), key: read("admin.credentials") };
  const sign = async (path: string, body = {}) => {
    const { status, text } = await call(1, admin, "POST", path, { publicKey, ...body });
    t.equal(status, 200, path);
    return { cert: JSON.parse(text).certificate, key };
  };
  const deployer = await sign("/credentials", { name: "ci", role: "deployer", projects: ["shop"] });
  const metrics = await sign("/credentials", { name: "prometheus", role: "metrics" });
  t.match(await call(1, deployer, "GET", "/whoami"), { status: 200 });
  await current.stop();
  await run("s1");
  await must("credentials list");
  const renewed = await sign("/credentials/ci/certificate");
  for (const [name, tls] of Object.entries({ deployer, metrics, renewed }))
    await t.rejects(call(1, tls, "GET", "/whoami"), name);
});
