/** Without a device cgroup, a device file in an image opens that device of the host, such as its disk. */

import { join } from "node:path";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import { projectOfImage } from "../../../spec/model/grant.ts";
import { mountPoints } from "../../../spec/model/image-data.ts";
import { hasOwnCgroup } from "../core/podman-command.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { directoryInRoot, withImageRoot } from "./image-files.ts";
import { podmanDisablesCgroups } from "./programs.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";

const searchTimeoutMs = 300_000;
/** Up to 100 lines of mode and numbers, for null, zero, full, random, urandom and tty, which every container has. */
const harmless = /^(c\S+ (1:[35789]|5:0)\n){0,100}$/;

/** A deployer can have chosen the image, or pushed it under the name that an operator deploys. */
export function hasUntrustedImage({ settings: { confined, container } }: ReplicaUnit): boolean {
  return confined === true || projectOfImage(container?.image ?? "") !== defaultProject;
}

export async function checkImageDevices(
  { settings }: ReplicaUnit,
  image: { readonly id: string; readonly volumes: readonly string[] },
  { commands, driver, checkedImages }: ReplicaHost,
): Promise<Failure | null> {
  if (settings.container?.privileged) return null;
  if (hasOwnCgroup({ driver, disablesCgroups: await podmanDisablesCgroups() })) return null;
  const targets = [...mountPoints(settings).map(({ target }) => target), ...image.volumes];
  const key = JSON.stringify([image.id, targets]);
  if (checkedImages.get(settings.service) === key) return null;
  const { status, output, errors } = await withImageRoot(image.id, commands, async (root) => {
    // The container's own /dev hides the image's, unless a volume gets a copy of it.
    const dev = join(root, "dev");
    const copied = await Promise.all(targets.map((target) => directoryInRoot(root, target)));
    const isCopied = copied.some((path) => path !== null && /^\/(dev(\/|$)|$)/.test(path.slice(root.length)));
    const search = "( -type b -o -type c ) -exec stat -c".split(" ");
    const words = [
      root,
      ...(isCopied ? [] : ["-path", dev, "-prune", "-o"]),
      ...search,
      "%A %t:%T",
      "{}",
      "+",
    ];
    return commands.run("find", words, { timeoutMs: searchTimeoutMs });
  });
  if (status !== 0) return { problem: "cannot search the image for device files", output: errors };
  if (!harmless.test(output))
    return { problem: "the image has device files, which this host cannot block; build it without them" };
  checkedImages.set(settings.service, key);
  return null;
}
