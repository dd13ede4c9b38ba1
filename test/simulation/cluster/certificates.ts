/**
 * The real certificate loop against a model CA that issues for a minute, and is slow and unreliable. The checks:
 *
 * - A name that has had a certificate always has one, and its secret exists.
 * - A name is not ordered again while the CA has a fresh certificate for it, and orders stay within the backoff.
 * - A stored Retry-After holds for every leader.
 * - After the faults, every name has a valid certificate or waits for its next attempt.
 *
 * A leader with a wrong wall clock rejects good certificates and misreads delays, so only the first check applies after a clock step.
 */

import { Secrets } from "../../../src/apps/replicas/secrets/shell/store.ts";
import { storeKey } from "../../../src/apps/rollout/controller/core/records.ts";
import { rejected, unavailable } from "../../../src/apps/traffic/certificates/core/errors.ts";
import {
  accountIn,
  certificateKeys,
  nameRecordIn,
  secretNames,
} from "../../../src/apps/traffic/certificates/core/records.ts";
import { leadCertificates } from "../../../src/apps/traffic/certificates/shell/lead.ts";
import { CertificateOperations } from "../../../src/apps/traffic/certificates/shell/operations.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { AgentError } from "../../../src/base/errors.ts";
import { silent } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import type { KvClient } from "../../../src/store/state/kv.ts";
import { ModelCa, rateLimited, routesWrite } from "../../support/model-ca.ts";
import { seededRandom } from "../../support/random.ts";
import type { DeployerModules } from "./deployer.ts";
import type { Life } from "./host.ts";

const names = ["a.example.com", "b.example.com", "c.example.com", "d.example.com", "e.internal"];
/** The backoff allows no more within an hour. */
const ordersPerCertificate = 4;
const retryAfterMs = 40_000;
/** The wall clocks of the hosts differ by up to this much. */
const skewMs = 10_000;

export class CertificateChecker {
  readonly #modules: DeployerModules;
  readonly #ca: ModelCa;
  readonly #clock: { wallMs(): number };
  readonly #hasSteps: boolean;
  /** By name, the versions that any host has seen, and the end of the last stored Retry-After in the CA's time. */
  readonly #seen = new Map(
    names.map((name) => [
      name,
      { versions: new Set<number>(), limitedAt: 0, storedPause: 0, pausedUntil: 0 },
    ]),
  );
  readonly counts = { certificateOrders: 0, certificatesStored: 0, certificatePauses: 0 };

  constructor(modules: DeployerModules) {
    const { plan } = modules;
    const clock = { wallMs: () => 1.8e12 + modules.clock.wallMs() + skewMs / 2 };
    this.#clock = clock;
    const random = seededRandom(plan.seed ^ 0xce27);
    this.#modules = modules;
    this.#hasSteps = plan.faults.some(({ type }) => type === "clock-step");
    this.#ca = new ModelCa(clock);
    this.#ca.lifetimeMs = 60_000;
    this.#ca.latencyMs = () => random.between(10, 1500);
    this.#ca.onRequest = (step, host) => {
      if (step === "order") this.#checkOrder(host!);
      if (random.chance(0.05)) throw unavailable("the CA is down");
      if (step !== "order") return;
      if (random.chance(0.05)) throw rejected("the name is refused");
      if (!random.chance(0.1)) return;
      this.#seen.get(host!)!.limitedAt = clock.wallMs();
      throw rateLimited(retryAfterMs);
    };
  }

  follow(life: Life, kv: KvClient): void {
    const { process: clock, services, units } = life;
    const secrets = new Secrets({ clusterKeys: async () => ["key"] }, { kv, clock });
    const modules = { ...this.#ca.ports(clock), secrets, clock, logger: silent };
    leadCertificates(services!, async (leader) => new CertificateOperations(leader, modules));
    units!.view.onChange(() => this.#observe(life));
    void this.#audit(life, kv, secrets);
  }

  problem(): string | null {
    const life = this.#modules.hosts.find((host) => host.life?.services?.cluster)?.life;
    if (!life) return "no leader manages certificates";
    const { records } = life.units!.view.registry;
    const stuck = names.find((name) => {
      const { issued, retryAt = 0, pause } = nameRecordIn(records, name) ?? {};
      const times = [issued?.notAfter, retryAt, pause?.until, accountIn(records)?.pause?.until];
      return !times.some((time = 0) => time > life.process.wallMs());
    });
    return stuck && !this.#hasSteps ? `${stuck} has no valid certificate and no next attempt` : null;
  }

  #observe({ units }: Life): void {
    for (const [name, seen] of this.#seen) {
      const { issued, pause } = nameRecordIn(units!.view.registry.records, name) ?? {};
      if (issued && !seen.versions.has(issued.version)) this.counts.certificatesStored++;
      if (issued) seen.versions.add(issued.version);
      if (!pause || pause.until <= seen.storedPause) continue;
      seen.storedPause = pause.until;
      seen.pausedUntil = seen.limitedAt + retryAfterMs - skewMs;
      this.counts.certificatePauses++;
    }
  }

  #checkOrder(name: string): void {
    const [clock, { violate }] = [this.#clock, this.#modules];
    const { versions, pausedUntil } = this.#seen.get(name)!;
    const orders = this.#ca.orders.filter(({ host }) => host === name);
    this.counts.certificateOrders++;
    if (this.#hasSteps) return;
    if (clock.wallMs() < pausedUntil) violate(`${name} is ordered before the CA's Retry-After has passed`);
    if (orders.length >= (versions.size + 1) * ordersPerCertificate) violate(`${name} is ordered too often`);
    // A renewal is due when 20 s are left.
    const valid = orders.filter(
      ({ chain }) => chain && JSON.parse(chain).notAfter > clock.wallMs() + 25_000 + skewMs,
    );
    if (valid.length > 0)
      violate(`${name} is ordered again, although the CA has just issued its certificate`);
  }

  /** Writes the routes, and then keeps reading the certificates as a proxy would. */
  async #audit({ process, units }: Life, kv: KvClient, secrets: Secrets): Promise<void> {
    const versionOf = async (name: string): Promise<number | undefined> => {
      const [record] = (await kv.range({ key: utf8.encode(storeKey(certificateKeys.name(name))) })).kvs;
      return record && JSON.parse(utf8.decode(record.value)).issued?.version;
    };
    for (let round = 0; ; round++) {
      await sleep(process, 2000);
      const name = names[round % names.length]!;
      try {
        if (!units!.view.registry.records.has("endpoints/site")) await kv.txn(routesWrite(names));
        if (this.#seen.get(name)!.versions.size === 0) continue;
        const version = await versionOf(name);
        const isLost =
          !version ||
          (!(await secrets.has(secretNames.leaf(name), version)) && (await versionOf(name)) === version);
        if (isLost) this.#modules.violate(`the certificate of ${name} is lost`);
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
      }
    }
  }
}
