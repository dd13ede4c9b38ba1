/** `agent net explain`: where a packet from this host would go, and what is missing on its way. */

import { virtualRange } from "../../apps/spec/model/endpoints.ts";
import type { ServiceExplanation } from "../../apps/traffic/balancer/core/explain.ts";
import { printable } from "../../base/printable.ts";
import { addressBytes, isWithin } from "../../network/core/address.ts";
import type { Explanation } from "../../network/core/explain.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { type HostNames, hostNames } from "./host-names.ts";
import { show } from "./output.ts";

/** 1 if a packet would not arrive, as far as this host can tell. */
export const handleExplain: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const destination = given.text("destination");
  const isAddress = addressBytes(destination) !== null && !isWithin(destination, virtualRange);
  const from = given.maybe("from");
  const explanation =
    isAddress && !from
      ? await client.call("GET /argosy/v1/network/explain", { query: { destination } })
      : await client.call("GET /argosy/v1/network/explain-service", { query: { destination, from } });
  const names = await hostNames(client);
  show(explanation, () => screen(explanation, names), given, terminal);
  return explanation.arrives ? 0 : 1;
};

function screen(explanation: Explanation | ServiceExplanation, names: HostNames): string {
  const { destination, steps, advice } = explanation;
  const { lease, mtu } = "service" in explanation ? { lease: null, mtu: null } : explanation;
  const name = lease && names.get(lease.publicIp);
  const lines = [
    lease &&
      `${destination} is in ${lease.subnet}, leased by ${name ? `${name} at ` : ""}${lease.publicIp} (${lease.backend})`,
    ...steps.map(({ wanted, state, found }) => {
      const instead = found === null ? "" : `; found: ${found}`;
      return `  ${marks[state]} ${wanted}${instead}`;
    }),
    mtu && `  maximum packet size: ${mtu} bytes`,
    advice,
  ];
  return `${lines
    .filter((line) => line !== null)
    .map((line) => printable(String(line)))
    .join("\n")}\n`;
}

const marks = { present: "ok      ", missing: "MISSING ", foreign: "FOREIGN " } as const;
