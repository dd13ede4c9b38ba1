/** A machine for specifiers to speak of. */
import type { SpecifierHost } from "../../src/units/supervisor/core/directives/specifiers.ts";

export const specifierHost: SpecifierHost = {
  hostname: "h1.example.org",
  machineId: "0123456789abcdef0123456789abcdef",
  bootId: "fedcba9876543210fedcba9876543210",
  kernelRelease: "6.1.0",
  architecture: "x86-64",
  user: { name: "root", uid: 0, home: "/root", shell: "/bin/sh" },
  group: { name: "root", gid: 0 },
  osRelease: { ID: "debian", VERSION_ID: "12" },
  unitDirectory: "/run/argosy/units",
};
