/** Loads the validator of requests on first use. */
import { requireLazy } from "../../lazy-module.ts";
import type * as Validator from "./validator.lazy.ts";

export function loadValidator(): typeof Validator {
  return requireLazy(import.meta.url, "./validator.lazy.ts");
}
