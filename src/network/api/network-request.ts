/** What clients send to /argosy/v1/network, checked. Throws AgentApiError `agent-api.invalid-request`. */

import { isObject } from "../../base/json.ts";
import { AgentApiError } from "../../host/routes/argosy-errors.ts";
import { type AddressText, addressBytes, addressText } from "../core/address.ts";
import { fieldOf, parseJson } from "../core/json.ts";

/** Peers in one request: all are probed at once, and the answer is there within ten seconds. */
export const peersPerCheckMax = 64;

export interface CheckRequest {
  /** Subnets of the peers to probe; what is none is left out of the answer. */
  readonly subnets: readonly string[];
  /** TCP port to try; closed is as good as open. */
  readonly port: number;
  /** First switches off what the overlay's device leaves to hardware when it comes to checksums. */
  readonly offloadOff: boolean;
}

/** Canonical text of an address in any form. */
export function readAddress(text: unknown): AddressText {
  const bytes = typeof text === "string" ? addressBytes(text) : null;
  if (bytes) return addressText(bytes);
  throw invalid(`"${text ?? ""}" is not a valid IP address (example: 10.5.34.7)`);
}

/** `{"subnets": ["10.5.34.0/24"], "port": 1, "offloadOff": false}`; only the first is required. */
export function readCheck(body: unknown): CheckRequest {
  const parsed = parseJson(typeof body === "string" ? body : "");
  if (!parsed.ok || !isObject(parsed.value)) throw invalid("request body must be a JSON object");
  const json = parsed.value;
  const subnets = fieldOf(json, "subnets");
  if (!Array.isArray(subnets) || !subnets.every((each): each is string => typeof each === "string"))
    throw invalid("subnets: must be a list of subnets");
  if (subnets.length > peersPerCheckMax)
    throw invalid(`subnets: at most ${peersPerCheckMax} are allowed per request`);
  const port = fieldOf(json, "port") ?? 1;
  if (typeof port !== "number" || !Number.isInteger(port) || port < 1 || port > 65535)
    throw invalid("port: must be a number from 1 to 65535");
  return { subnets, port, offloadOff: fieldOf(json, "offloadOff") === true };
}

export function invalid(problem: string): AgentApiError {
  return new AgentApiError(problem, { code: "agent-api.invalid-request" });
}
