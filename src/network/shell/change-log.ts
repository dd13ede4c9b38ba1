/**
 * What the data plane does to the kernel, in the log: a few changes one by one, many as a sum and each alone only for who debugs. What is tried
 * again while there is a problem was said the first time.
 */
import type { Logger } from "../../base/ports.ts";
import { describeChange } from "../core/describe.ts";
import type { Change } from "../core/kernel-state.ts";

/** Changes beyond which they are logged as a sum. */
const singlyMax = 20;

export class ChangeLog {
  readonly #logger: Logger;
  #level: "info" | "debug" = "info";
  #last = "";

  constructor(modules: { readonly logger: Logger }) {
    this.#logger = modules.logger;
  }

  /** Before the changes of one round. `isTroubled`: there is a problem from before. */
  begin(changes: readonly Change[], isTroubled: boolean): void {
    const many = changes.length > singlyMax;
    const text = many ? `${changes.length}` : changes.map(describeChange).join("\n");
    const again = isTroubled && text === this.#last;
    this.#last = text;
    this.#level = many || again ? "debug" : "info";
    if (many && !again) this.#logger.info({ changes: changes.length }, "applying overlay changes");
  }

  /** With each part of them. */
  add(changes: readonly Change[]): void {
    for (const change of changes)
      this.#logger[this.#level]({ change: describeChange(change), reason: change.reason }, "overlay change");
  }
}
