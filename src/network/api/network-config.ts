/**
 * The network configuration over HTTP: GET gives the stored text, PUT checks it with the network core's own parser and
 * stores it as it came, since flannel reads the same key (flannel.md 1, 2).
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { AgentApiError, replyWithError } from "../../api/argosy-errors.ts";
import { utf8 } from "../../base/bytes.ts";
import type { KvClient } from "../../store/kv.ts";
import { parseNetworkConfig } from "../core/config.ts";
import { patience } from "./patience.ts";

export interface NetworkConfigOptions {
  /** Path of the overlay's keys, such as `/coreos.com/network`. */
  readonly networkPrefix: string;
  /** The same of each of this host's networks, by name. */
  readonly networks?: ReadonlyMap<string, string>;
}

/** Network configurations are a few hundred bytes. */
const bodyLimit = 64 * 1024;

/** Adds `/network/config`, and `/networks/NAME/config` for networks by name; bodies arrive as text. */
export function networkConfigRoutes(
  api: FastifyInstance,
  { networkPrefix, networks = new Map() }: NetworkConfigOptions,
  kv: KvClient,
): void {
  type Request = FastifyRequest<{ Params: { name?: string } }>;
  const prefixOf = ({ params: { name } }: Request): string => {
    const prefix = name === undefined ? networkPrefix : networks.get(name);
    if (prefix !== undefined) return prefix;
    const names = [...networks.keys()].join(", ");
    throw new AgentApiError(`unknown network "${name}"; available networks: ${names}`, {
      code: "agent-api.invalid-request",
    });
  };
  const get = async (request: Request, reply: FastifyReply) => {
    try {
      const text = await readNetworkConfig(kv, prefixOf(request), patience(request));
      return reply.type("application/json").send(text);
    } catch (error) {
      return replyWithError(reply, error);
    }
  };
  const put = async (request: Request, reply: FastifyReply) => {
    try {
      const text = typeof request.body === "string" ? request.body : "";
      await writeNetworkConfig(kv, prefixOf(request), text, patience(request));
      return reply.code(204).send();
    } catch (error) {
      return replyWithError(reply, error);
    }
  };
  for (const path of ["/network/config", "/networks/:name/config"]) {
    api.get(path, get);
    api.put(path, { bodyLimit }, put);
  }
}

/** Key of the configuration below `prefix` (flannel.md 2). */
export function networkConfigKey(prefix: string): string {
  return `${prefix}/config`;
}

/** The stored text. Throws AgentApiError `agent-api.no-network-config`, or KvError. */
export async function readNetworkConfig(kv: KvClient, prefix: string, signal: AbortSignal): Promise<string> {
  const key = networkConfigKey(prefix);
  const { kvs } = await kv.range({ key: utf8.encode(key) }, { signal });
  const found = kvs[0];
  if (found) return utf8.decode(found.value);
  const message = `no network is configured; set one with: agent net config set '{"Network":"10.5.0.0/16"}'`;
  throw new AgentApiError(message, { code: "agent-api.no-network-config" });
}

/** Stores `text` if it is a valid configuration. Throws AgentApiError (nothing written), or KvError. */
export async function writeNetworkConfig(
  kv: KvClient,
  prefix: string,
  text: string,
  signal: AbortSignal,
): Promise<void> {
  const verdict = parseNetworkConfig(text);
  if (!verdict.ok) throw new AgentApiError(verdict.problem, { code: "agent-api.invalid-network-config" });
  await kv.put({ key: utf8.encode(networkConfigKey(prefix)), value: utf8.encode(text) }, { signal });
}
