/** The compatibility suite through a proxy in front of a whole agent: clients cannot tell the difference. */

import { parseProxy } from "../../src/agent/config/proxy.ts";
import { openProxy } from "../../src/agent/open-proxy.ts";
import { silent } from "../../src/base/ports.ts";
import { freePorts } from "../support/ports.ts";
import { systemClock } from "./clock.ts";
import type { SuiteTarget } from "./suite/run.ts";
import { groups, runSuite } from "./suite/suite.ts";
import { startOurs, type TargetOptions } from "./suite/target.ts";

async function startBehindProxy(options: TargetOptions): Promise<SuiteTarget> {
  const target = await startOurs(options);
  const [port] = await freePorts(1);
  const endpoint = `127.0.0.1:${port}`;
  const flags = {
    endpoints: target.endpoints.join(","),
    "listen-addr": endpoint,
    "advertise-client-url": "",
  };
  const proxy = await openProxy(parseProxy(flags, null), { clock: systemClock, logger: silent });
  return {
    ...target,
    endpoints: [endpoint],
    async stop() {
      await proxy.close();
      await target.stop();
    },
  };
}

/** The version that a client claims is judged where it is connected, and a proxy takes all. */
const unjudged = "the client's version must be text";

runSuite("through a proxy", startBehindProxy, {
  skip: false,
  only: groups
    .filter(({ members = 1, separate = false }) => members === 1 && !separate)
    .map((group) => ({ ...group, cases: group.cases.filter(({ name }) => name !== unjudged) })),
});
