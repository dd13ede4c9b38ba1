import { agentVersion } from "../../../base/version.ts";
import { hostsMax } from "../../../cluster/trust/core/records.ts";
import {
  choice,
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  text,
  time,
  view,
  where,
} from "../../../host/routes/schema/schema.ts";
import { executableBytesMax } from "../core/executable.ts";
import type { Upgrade } from "../core/records.ts";

export const timeoutDefaultMs = 60_000;

const hostName = where(text("h2"), { maxLength: 63 });
const executable = object({
  architecture: choice("x64", "arm64"),
  sha256: where(text("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"), {
    pattern: "^[0-9a-f]{64}$",
  }),
  bytes: where(integer(120_000_000), { minimum: 1, maximum: executableBytesMax }),
});

const options = {
  skip: where(optional(list(hostName, "Hosts to leave as they are")), { maxItems: hostsMax }),
  timeoutMs: where(optional(integer(timeoutDefaultMs, "Time for a restarted agent to become healthy")), {
    minimum: 10_000,
    maximum: 3_600_000,
    "x-error": "the timeout must be between 10 seconds and 1 hour",
  }),
};

export const changeRequest = object(options);

export const startRequest = object({
  executables: where(list(executable, "Uploaded to this server, one per architecture"), {
    minItems: 1,
    maxItems: 2,
  }),
  dryRun: optional(flag(false, "Only check the hosts. The executables need not be uploaded.")),
  ...options,
});

export const upgrade = view<Upgrade>("Upgrade", {
  format: integer(1),
  id: text("5d1c7a90b3e2"),
  storeId: text("e96df8d88ff596a6"),
  state: choice("running", "stopped", "succeeded", "cancelled"),
  isCancelling: flag(false, "The hosts are returning to their original executables"),
  startedBy: text("alice"),
  startedAt: time,
  executables: list(executable),
  version: nullable(text(agentVersion, "Null until a host has run the executable")),
  timeoutMs: integer(timeoutDefaultMs),
  attempt: integer(1),
  switches: integer(2, "The number of restarts so far"),
  snapshot: nullable(object({ host: hostName, path: text("/var/lib/argosy/upgrade/snapshot.db") })),
  hosts: list(
    object({
      name: hostName,
      role: choice("server", "worker"),
      state: choice("waiting", "ready", "upgraded", "restored", "skipped"),
      isChanged: flag(false, "It runs another executable than before the upgrade"),
    }),
  ),
  current: nullable(object({ host: hostName, working: list(text("store")) })),
  problem: nullable(text("h2 is down", "Why it stopped, or what it is waiting for")),
});
