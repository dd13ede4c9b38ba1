/** What services do on systemd they do here. */
import tap from "tap";
import { serviceLivesSuite } from "../../../../conformance/service-lives.ts";
import { TestHost } from "./test-host.ts";

tap.setTimeout(600_000);

serviceLivesSuite("embedded", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  return {
    driver,
    directory: `${host.directory}/said`,
    eventually: (what, holds) => host.eventually(what, holds),
  };
});
