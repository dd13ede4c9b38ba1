/** What the configured backend needs made on the host before it can tell its peers anything: asked for once for each configuration. */
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../base/errors.ts";
import type { BackendNeed } from "../core/backends/backend.ts";
import { type BackendConfig, backendOf } from "../core/backends/table.ts";

export type PreparationVerdict =
  | { readonly ok: true; readonly prepared: string | null }
  | { readonly ok: false; readonly problem: string };

export class Preparation {
  readonly #prepare: (need: BackendNeed) => Promise<string>;
  readonly #changed: () => void;
  #config: BackendConfig | null = null;
  #verdict: PreparationVerdict = { ok: true, prepared: null };

  /** `changed` is called when there is another verdict. */
  constructor(modules: {
    readonly prepare: (need: BackendNeed) => Promise<string>;
    readonly changed: () => void;
  }) {
    this.#prepare = modules.prepare;
    this.#changed = modules.changed;
  }

  /** What came of it, or why there is nothing yet. After a failure the next call tries again. */
  of(config: BackendConfig): PreparationVerdict {
    if (isDeepStrictEqual(config, this.#config)) return this.#verdict;
    this.#config = config;
    const need = backendOf(config).needs?.(config) ?? null;
    this.#verdict = need
      ? { ok: false, problem: `the ${config.type} backend is initializing` }
      : { ok: true, prepared: null };
    if (need) void this.#make(config, need);
    return this.#verdict;
  }

  async #make(config: BackendConfig, need: BackendNeed): Promise<void> {
    let verdict: PreparationVerdict;
    try {
      verdict = { ok: true, prepared: await this.#prepare(need) };
    } catch (error) {
      verdict = { ok: false, problem: messageOf(error) };
    }
    if (this.#config !== config) return;
    this.#verdict = verdict;
    this.#changed();
    if (!verdict.ok) this.#config = null;
  }
}
