/** The fields of a deployer's grant, in credentials and in the description of the caller. */
import type { Budget, Grant } from "../core/access.ts";
import { flag, integer, list, optional, type PropertiesOf, text, view } from "./schema.ts";

export const grantFields: PropertiesOf<Partial<Grant>> = {
  projects: optional(list(text("pr-*"), "The projects of a deployer: names, or prefixes that end in `*`")),
  deleteData: optional(flag(false, "The deployer may delete volumes and secrets")),
  domains: optional(
    list(text("pr-*.example.com"), "The host names of its routes. `*` stands for the rest of a label."),
  ),
  budget: optional(
    view<Budget>("Budget", {
      memoryBytes: optional(integer(2 ** 32)),
      cpuMillis: optional(integer(2000, "Thousandths of a CPU")),
      diskBytes: optional(integer(2 ** 34)),
      replicas: optional(integer(20)),
    }),
  ),
  lowPriority: optional(flag(false, "Other replicas can preempt its replicas")),
  blocksLinkLocal: optional(flag(true, "Its containers cannot connect to link-local addresses")),
};
