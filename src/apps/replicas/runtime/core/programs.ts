/** Decides what a host cannot run with its versions of systemd, podman and nft. */

import type { Problem } from "../../../../base/problem.ts";
import { isOlder, minimumVersions } from "../../driver/core/requirements.ts";

const requirements = {
  systemd: {
    minimum: minimumVersions.systemd,
    packageName: "systemd",
    feature: "run programs as replicas with an overlay address or secrets",
  },
  podman: { minimum: minimumVersions.podman, packageName: "podman", feature: "run containers" },
  nft: {
    minimum: minimumVersions.nft,
    packageName: "nftables",
    feature: "serve virtual IPs or published ports",
  },
} as const;

export type HostProgram = { readonly name: keyof typeof requirements } & (
  | { readonly state: "installed"; readonly version: string }
  | { readonly state: "missing" }
  | { readonly state: "broken"; readonly error: string }
);

export function programProblem(program: HostProgram): Problem | null {
  const { name } = program;
  const { minimum, packageName, feature } = requirements[name];
  const because = (cause: string, advice: string): Problem => ({
    problem: `${cause}, so this host cannot ${feature}`,
    advice,
  });
  if (program.state === "missing")
    return because(`${name} is not installed`, `install the ${packageName} package`);
  if (program.state === "broken")
    return {
      problem: `cannot read the version of ${name}: ${program.error}`,
      advice: `check the installation of the ${packageName} package`,
    };
  return isOlder(program.version, minimum)
    ? because(`${name} ${program.version} is too old`, `upgrade ${packageName} to ${minimum} or later`)
    : null;
}
