/** `grpc-proxy start`. */

import { parseProxy } from "../../agent/config/proxy.ts";
import { openProxy } from "../../agent/open-proxy.ts";
import { runUntilSignal } from "../../agent/run-proxy.ts";
import { systemClock } from "../../host/clock.ts";
import { assertListenable } from "../../host/port-probe.ts";
import type { Handler } from "../command.ts";
import { flagsOf, foundServers } from "./flags.ts";

export const grpcProxyHandler =
  (flagNames: readonly string[]): Handler =>
  async (given) => {
    const config = parseProxy(flagsOf(given, flagNames), await foundServers(given));
    for (const address of config.agent.listenClient) await assertListenable("listen-addr", address);
    return runUntilSignal({ debug: given.flag("debug") }, (logger) =>
      openProxy(config, { clock: systemClock, logger }),
    );
  };
