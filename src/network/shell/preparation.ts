/** What the configured backend needs made on the host before it can tell its peers anything: asked for once for each configuration. */
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../base/errors.ts";
import type { BackendNeed, KeyRotation } from "../core/backends/backend.ts";
import { type BackendConfig, backendOf } from "../core/backends/table.ts";

export type PreparationVerdict =
  | { readonly ok: true; readonly prepared: string | null }
  | { readonly ok: false; readonly problem: string };

interface Request {
  readonly config: BackendConfig;
  readonly need: BackendNeed | null;
}

export class Preparation {
  readonly #prepare: (need: BackendNeed) => Promise<string>;
  readonly #admit: (() => Promise<string | null>) | undefined;
  readonly #changed: () => void;
  #request: Request | null = null;
  #isPending = false;
  #verdict: PreparationVerdict = { ok: true, prepared: null };

  /** `changed` is called when there is another verdict. */
  constructor(modules: {
    readonly prepare: (need: BackendNeed) => Promise<string>;
    readonly admit?: (() => Promise<string | null>) | undefined;
    readonly changed: () => void;
  }) {
    this.#admit = modules.admit;
    this.#prepare = modules.prepare;
    this.#changed = modules.changed;
  }

  /** True while an attempt is under way. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** True if `problem` only says that an attempt is under way. */
  isProgress(problem: string): boolean {
    return this.#isPending && !this.#verdict.ok && problem === this.#verdict.problem;
  }

  /** What came of it, or why there is nothing yet. After a failure the next call tries again. */
  of(config: BackendConfig, rotation: KeyRotation | null = null): PreparationVerdict {
    const base = backendOf(config).needs?.(config) ?? null;
    const need = base?.type === "wireguard-key" && rotation ? { ...base, rotation } : base;
    const request = { config, need };
    if (isDeepStrictEqual(request, this.#request)) return this.#verdict;
    this.#request = request;
    this.#isPending = need !== null || (config.type === "extension" && this.#admit !== undefined);
    this.#verdict = this.#isPending
      ? { ok: false, problem: `the ${config.type} backend is initializing` }
      : { ok: true, prepared: null };
    if (this.#isPending) void this.#make(request);
    return this.#verdict;
  }

  async #make(request: Request): Promise<void> {
    const { config, need } = request;
    let verdict: PreparationVerdict;
    try {
      const refusal = config.type === "extension" ? await this.#admit?.() : null;
      if (refusal)
        verdict = { ok: false, problem: `the extension backend's commands are not run: ${refusal}` };
      else verdict = { ok: true, prepared: need && (await this.#prepare(need)) };
    } catch (error) {
      verdict = { ok: false, problem: messageOf(error) };
    }
    if (this.#request !== request) return;
    this.#isPending = false;
    this.#verdict = verdict;
    this.#changed();
    if (!verdict.ok) this.#request = null;
  }
}
