/** The certificate ports without cryptography or a network. Keys and certificates are lines of JSON. */

import { recordKeys, storeKey } from "../../src/apps/rollout/controller/core/records.ts";
import { IssueError, rejected, unavailable } from "../../src/apps/traffic/certificates/core/errors.ts";
import type { CertificatePorts } from "../../src/apps/traffic/certificates/shell/ports.ts";
import type { Clock } from "../../src/base/ports.ts";
import { sleep } from "../../src/base/sleep.ts";
import { put } from "../../src/units/core/registry-writes.ts";

/** Writes an endpoints record with these routes, each a host or the fields of a route. */
export function routesWrite(routes: readonly (string | object)[], name = "site") {
  const full = routes.map((each) => ({
    path: "/",
    port: 80,
    ...(typeof each === "string" ? { host: each } : each),
  }));
  const endpoints = { name, address: "241.0.9.9", port: 0, published: [], replicas: [], routes: full };
  return { success: [put(storeKey(recordKeys.endpoints(name)), JSON.stringify(endpoints))] };
}

export function rateLimited(retryAfterMs: number, isAccountWide = false): IssueError {
  return new IssueError("rate limited", { code: "certificates.unavailable", retryAfterMs, isAccountWide });
}

export class ModelCa {
  lifetimeMs = 90 * 86_400_000;
  latencyMs = (): number => 100;
  /** Runs before each request, and may throw or hang. */
  onRequest = (_step: "register" | "order" | "complete", _host?: string): unknown => undefined;
  /** Overrides fields of the certificates. */
  tamper = {};
  window: ((notAfter: number) => [number, number]) | null = null;
  nameProblem = (_host: string) => null;
  checks = 0;
  readonly orders: {
    host: string;
    at: number;
    directory: string;
    replaces?: string;
    chain?: string;
    challenge?: string;
  }[] = [];
  readonly #clock: Clock;
  #keys = 0;

  /** `clock` is the CA's own. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `clock` is that of the calling process. */
  ports(clock: Clock): CertificatePorts {
    const newKey = (): string => `key-${++this.#keys}`;
    const leafOf = (host: string, wallMs: number, lifetimeMs: number) => ({
      ...{ names: [host], issuer: "model", notBefore: wallMs - 3_600_000, notAfter: wallMs + lifetimeMs },
    });
    const request = async (step, host, work) => {
      await sleep(clock, this.latencyMs());
      await this.onRequest(step, host);
      const result = work();
      await sleep(clock, this.latencyMs());
      return result;
    };
    return {
      pki: {
        newKey,
        newCa: newKey,
        thumbprintOf: async (key) => key.padEnd(43, "_"),
        signerOf: (ca) => (host, wallMs) => ({
          ...leafOf(host, wallMs, 90 * 86_400_000),
          pem: `${host} by ${ca}`,
        }),
        readLeaf(pem, wallMs) {
          const [chain, key] = pem.split("\n");
          const leaf = JSON.parse(chain);
          if (leaf.key !== key) return { problem: "the key does not match" };
          return leaf.notAfter > wallMs ? { ...leaf, pem } : { problem: "it has expired" };
        },
        fraction: () => 0.5,
      },
      checkName: async (host) => {
        this.checks++;
        return this.nameProblem(host);
      },
      openDns: () => ({ present: async () => {}, cleanUp: async () => {} }),
      openAcme: ({ settings: { directory } }) => ({
        register: () => request("register", undefined, () => {}),
        newOrder: (host, replaces) =>
          request(
            "order",
            host,
            () => `${this.orders.push({ host, replaces, directory, at: this.#clock.wallMs() }) - 1}`,
          ),
        complete: ({ url, host, key, challenge }) =>
          request("complete", host, () => {
            const order = this.orders[Number(url)];
            if (order?.host !== host) throw rejected("no such order");
            const leaf = leafOf(host, this.#clock.wallMs(), this.lifetimeMs);
            order.challenge = challenge;
            order.chain ??= JSON.stringify({ ...leaf, key, renewalId: url, ...this.tamper });
            return order.chain;
          }),
        renewalInfo: async (id) => {
          const chain = this.orders[Number(id)]?.chain;
          if (!chain) throw unavailable("no such certificate");
          return this.window && { window: this.window(JSON.parse(chain).notAfter) };
        },
      }),
    };
  }
}
