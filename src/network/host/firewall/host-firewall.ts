/**
 * The host's firewall behind FirewallPort. nftables where there is `nft`, iptables where there is only that. Each place is kept by itself, so that
 * one that refuses does not keep the others from being right.
 */
import { AgentError, messageOf } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import { problemText } from "../../../base/problem.ts";
import { Commands } from "../../../host/command/commands.ts";
import { ingressGate, plaintextGates } from "../../core/firewall/gate.ts";
import { dropsTheRest, foreignChains, obstacleIn } from "../../core/firewall/obstacle.ts";
import type { FirewallPort, FirewallVerdict } from "../../core/firewall/port.ts";
import type { Ruleset } from "../../core/firewall/rules.ts";
import type { Libc } from "../netlink/libc.ts";
import { NftError } from "../nft/errors.ts";
import { extensionNames } from "../nft/extension-names.ts";
import { rulesetGeneration } from "../nft/generation.ts";
import { Nft } from "../nft/nft.ts";
import { DeadEnds } from "./dead-ends.ts";
import { forwardingSwitch } from "./forwarding.ts";
import { formerPlaces, forwardPlaces, iptablesPlaces, isSilent, masqueradePlaces } from "./places.ts";
import type { RulePlace } from "./rule-place.ts";
import { watchFirewall } from "./watch.ts";

/** Slow check where the kernel tells of every change, and where it tells of none (flannel's iptables-resync). */
const checkMs = { told: 30_000, silent: 5_000 } as const;

export class HostFirewall implements FirewallPort {
  readonly #modules: { libc: Libc; clock: Clock };
  readonly #commands = new Commands();
  readonly #nft = new Nft({
    commands: this.#commands,
    extensionNames: (...chain) => extensionNames(this.#modules.libc, ...chain),
  });
  readonly #switches: readonly RulePlace[];
  #obstacle: string | null = null;
  /** How many former places of the masquerade were cleared at the last look. */
  #tidied = 0;
  /** False once iptables is known to hold no rules against unencrypted packets, so that other backends do not list its chains again. */
  #mayDropPlaintext = true;
  /** The same for the rules against connections from outside the cluster. */
  #mayFilterIngress = true;
  #notifications = 0;
  /** The `#fingerprint` from before the last check, if that found nothing wrong. */
  #verified: string | null = null;

  constructor(modules: { libc: Libc; clock: Clock }) {
    this.#modules = modules;
    this.#switches = [forwardingSwitch("ip"), forwardingSwitch("ip6"), new DeadEnds(modules)];
  }

  get checkMs(): number {
    // A new host makes all others check at once, and they would stay in step.
    return isSilent(this.#commands) ? checkMs.silent : checkMs.told * (1 - Math.random() / 4);
  }

  async keep(rules: Ruleset): Promise<FirewallVerdict> {
    const repaired: string[] = [];
    const problems: string[] = [];
    const attempt = async (place: RulePlace): Promise<boolean> => {
      try {
        if (await place.keep(rules)) repaired.push(place.name);
        return true;
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        problems.push(messageOf(error));
        return false;
      }
    };
    const tools = { commands: this.#commands, nft: this.#nft };
    let masquerades: boolean | null = rules.masquerade.length > 0;
    // First what takes no program.
    for (const place of this.#switches) await attempt(place);
    const fingerprint = this.#fingerprint(rules);
    if (fingerprint !== null && fingerprint === this.#verified)
      return { repaired, problem: problems[0] ?? null, obstacle: null, masquerades };
    const before = problems.length;
    if (rules.plaintext || this.#mayDropPlaintext) {
      this.#mayDropPlaintext = rules.plaintext !== undefined;
      for (const place of iptablesPlaces(tools, plaintextGates))
        if (!(await attempt(place))) this.#mayDropPlaintext = true;
    }
    let plaintextProblem = problems[before];
    if (rules.ingress || this.#mayFilterIngress) {
      this.#mayFilterIngress = rules.ingress !== undefined;
      for (const place of iptablesPlaces(tools, [ingressGate]))
        if (!(await attempt(place))) this.#mayFilterIngress = true;
    }
    for (const place of masqueradePlaces(tools)) {
      if (await attempt(place)) continue;
      const fallback = (rules.plaintext ?? rules.ingress) && place.fallback;
      if (fallback) plaintextProblem ??= problems.at(-1);
      if (!fallback || !(await attempt(fallback))) masquerades = null;
    }
    await Promise.all(forwardPlaces(tools).map(attempt));
    const former = formerPlaces(tools);
    // The programs of a host change rarely, and then by more than nothing.
    if (former.length !== this.#tidied) for (const place of former) await attempt(place);
    this.#tidied = former.length;
    // A repair is followed by another look, since the kernel tells of it. That one has the time.
    const obstacle = repaired.length === 0 ? await this.#findObstacle(rules) : undefined;
    if (obstacle !== undefined) this.#obstacle = obstacle;
    this.#verified = problems.length === 0 && obstacle === null ? fingerprint : null;
    return {
      repaired,
      problem: problems[0] ?? null,
      obstacle: this.#obstacle,
      masquerades,
      ...(rules.plaintext && plaintextProblem && { plaintextProblem }),
    };
  }

  /**
   * Changes whenever listing the rules could give a new result; null if that cannot be known. Notifications count too, because a listing
   * can overlap the transaction whose generation was read.
   */
  #fingerprint(rules: Ruleset): string | null {
    const generation = isSilent(this.#commands) ? null : rulesetGeneration(this.#modules.libc);
    return generation === null ? null : JSON.stringify([generation, this.#notifications, rules]);
  }

  /** Looks into every table that drops forwarded packets: there are few, if any. Undefined if nft fails. */
  async #findObstacle({ forward }: Ruleset): Promise<string | null | undefined> {
    const nft = this.#nft;
    if (forward.length === 0 || this.#commands.find("nft") === null) return null;
    try {
      for (const chain of foreignChains(await nft.listHook("forward"))) {
        const { family, table, name } = chain;
        if (!dropsTheRest((await nft.listChain(family, table, name)) ?? [])) continue;
        const obstacle = obstacleIn(chain, await nft.tableText(family, table), forward);
        if (obstacle) return problemText(obstacle);
      }
    } catch (error) {
      // What cannot be listed cannot be judged; the rest is in order all the same.
      if (!(error instanceof NftError)) throw error;
      return undefined;
    }
    return null;
  }

  onChange(changed: () => void): { close(): void } {
    return watchFirewall(this.#modules, () => {
      this.#notifications++;
      changed();
    });
  }
}
