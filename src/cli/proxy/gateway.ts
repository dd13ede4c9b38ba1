/** `gateway start`. */

import { connectionsMax } from "../../agent/config/limits.ts";
import { endpointsOf, hostPort } from "../../agent/config/proxy.ts";
import { runUntilSignal } from "../../agent/run-proxy.ts";
import { systemClock } from "../../host/clock.ts";
import { TcpGateway } from "../../host/gateway/tcp-gateway.ts";
import { ownOpenFilesMax } from "../../host/open-files.ts";
import { assertListenable } from "../../host/port-probe.ts";
import type { Handler } from "../command.ts";
import { durationMs } from "../duration.ts";
import { flagsOf, foundServers } from "./flags.ts";

export const handleGateway: Handler = async (given) => {
  const flags = flagsOf(given, ["endpoints"]);
  const endpoints = endpointsOf(flags, await foundServers(given));
  const listen = hostPort("listen-addr", given.maybe("listen-addr") ?? "127.0.0.1:23790");
  const retryDelayMs = durationMs("retry-delay", given.maybe("retry-delay") ?? "1m");
  await assertListenable("listen-addr", listen);
  return runUntilSignal({ debug: false }, async (logger) => {
    const gateway = new TcpGateway(
      {
        listen,
        endpoints: endpoints.map((each) => hostPort("endpoints", each)),
        retryDelayMs,
        // Each takes two files.
        connectionsMax: Math.floor(connectionsMax(ownOpenFilesMax()) / 2),
      },
      { clock: systemClock, logger },
    );
    logger.info({ client: await gateway.listen(), endpoints }, "ready to proxy client requests");
    return gateway;
  });
};
