/** The loop that keeps the firewall, beside a firewall that is damaged, refuses, or is somebody else's, too. */

import { test } from "tap";
import { parseFirewall } from "../../../../src/agent/config/firewall.ts";
import { silent } from "../../../../src/base/ports.ts";
import type { FirewallPort, FirewallVerdict } from "../../../../src/network/core/firewall/port.ts";
import type { Ruleset } from "../../../../src/network/core/firewall/rules.ts";
import { Firewall } from "../../../../src/network/shell/firewall.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

/** Holds rules until it is damaged. */
class MemoryFirewall implements FirewallPort {
  readonly checkMs = 30_000;
  held: string | null = null;
  looks = 0;
  /** What it answers instead of doing anything. */
  refusal: string | null = null;
  #changed = (): void => {};

  async keep(rules: Ruleset): Promise<FirewallVerdict> {
    this.looks++;
    if (this.refusal !== null)
      return { repaired: [], problem: this.refusal, obstacle: null, masquerades: null };
    const wanted = JSON.stringify(rules);
    const repaired = this.held === wanted ? [] : ["rules"];
    this.held = wanted;
    return { repaired, problem: null, obstacle: null, masquerades: rules.masquerade.length > 0 };
  }

  onChange(changed: () => void): { close(): void } {
    this.#changed = changed;
    return { close: () => {} };
  }

  damage(): void {
    this.held = null;
    this.#changed();
  }
}

const networks = [{ network: "10.5.0.0/16", subnet: "10.5.34.0/24" }];

function start(host: MemoryFirewall): { clock: VirtualClock; firewall: Firewall; answers: unknown[] } {
  const clock = new VirtualClock();
  const firewall = new Firewall(parseFirewall({}), { firewall: host, clock, logger: silent });
  const answers: unknown[] = [];
  firewall.cover("one", { networks, changed: () => answers.push(firewall.masquerades) });
  return { clock, firewall, answers };
}

test("rules of a network that changed are replaced", async (t) => {
  const host = new MemoryFirewall();
  const { clock, firewall, answers } = start(host);
  t.equal(firewall.masquerades, null, "not known yet");
  await clock.pass(10, 5);
  t.same(answers, [true]);
  const subnet = "10.5.35.0/24";
  firewall.cover("one", { networks: [{ network: "10.5.0.0/16", subnet }], changed: () => {} });
  await clock.pass(10, 5);
  t.match(host.held, subnet);
  t.notMatch(host.held, "10.5.34.0");
});

test("a refusal is told, tried again, and changes no answer", async (t) => {
  const host = new MemoryFirewall();
  const { clock, firewall, answers } = start(host);
  await clock.pass(10, 5);
  host.refusal = "nft is busy";
  host.damage();
  await clock.pass(10, 5);
  t.equal(firewall.problem, "nft is busy");
  t.equal(firewall.masquerades, true);
  host.refusal = null;
  await clock.pass(1_100, 100);
  t.equal(firewall.problem, null);
  t.not(host.held, null);
  t.same(answers, [true]);
});

test("who works against us is not fought", async (t) => {
  const host = new MemoryFirewall();
  const { clock, firewall } = start(host);
  await clock.pass(10, 5);
  for (let time = 0; time < 100; time++) {
    host.damage();
    await clock.pass(10, 5);
  }
  t.match(firewall.problem, "another firewall manager");
  const { looks } = host;
  t.ok(looks < 60, `${looks} looks`);
  await clock.pass(120_000, 1_000);
  t.not(host.held, null, "it is repaired all the same");
  t.equal(firewall.problem, null, "and forgiven");
});
