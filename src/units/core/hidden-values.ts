/** Unit options as a viewer gets them. Commands are hidden too, because Compose substitutes variables into them. */
import type { UnitOption } from "./unit-file.ts";

export const hidden = "(hidden)";

/** `Options` are those of a mount, and `Settings` those of a replica. */
const mayHoldValues = /^(Environment$|Exec|SetCredential|StandardInput(Text|Data)$|Options$|Settings$)/;

export function withHiddenValues(options: readonly UnitOption[]): UnitOption[] {
  return options.map((option) => (mayHoldValues.test(option.name) ? { ...option, value: hidden } : option));
}
