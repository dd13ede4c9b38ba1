/** Debian's podman on a host of the lab, with the agent's CNI plugin and one image, `box`. */
import { existsSync } from "node:fs";
import type { Cluster } from "./cluster.ts";
import type { Host } from "./hosts.ts";

/** Why podman cannot run here, or undefined. */
export function podmanSkipReason(): string | undefined {
  const programs = ["/usr/bin/podman", "/usr/bin/crun", "/bin/busybox", "/usr/lib/cni/portmap"];
  const missing = programs.find((path) => !existsSync(path));
  return missing && `needs ${missing} (packages podman, crun, busybox-static, containernetworking-plugins)`;
}

const settings = `
[containers]
cgroups = "disabled"
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
runtime = "crun"
events_logger = "none"
`;

const cniSettings = '[network]\nnetwork_backend = "cni"\ndefault_network = "argosy"\n';

/** An image of busybox alone. */
const image = `set -e
mkdir -p /tmp/image/bin
cp /opt/busybox /tmp/image/bin
for name in sh nc sleep cat httpd mkdir test; do ln -s busybox /tmp/image/bin/$name; done
tar -C /tmp/image -c . | podman import - box`;

/** Configures podman for a lab host, and imports the image as `localhost/box`. */
export async function installImage(host: Host, moreSettings = ""): Promise<void> {
  configurePodman(host, { driver: "vfs", root: "/var/store" }, moreSettings);
  await importImage(host);
}

/** For a host whose podman is configured already. */
export async function importImage(host: Host): Promise<void> {
  // Debian 13 has another busybox, and replicas run only where the image has the same content.
  host.put("/bin/busybox", "/opt/busybox");
  await host.must(image);
}

/** A Debian 13 host keeps podman's defaults. */
export function configurePodman(
  host: Host,
  storage: { driver: string; root: string },
  moreSettings = "",
): void {
  if (host.system !== "local") {
    // On a machine with cgroup v1, lab hosts have no controllers, and the default process limit cannot be applied.
    if (!host.read("/sys/fs/cgroup/cgroup.controllers").includes("pids"))
      host.write("/etc/containers/containers.conf", "[containers]\npids_limit = 0\n");
    return;
  }
  // `podman info` would search the file lists of all of this machine's packages, several times.
  host.write("/var/lib/dpkg/status", "");
  host.write("/etc/containers/containers.conf", settings + moreSettings);
  host.write(
    "/etc/containers/storage.conf",
    `[storage]\ndriver = "${storage.driver}"\nrunroot = "/run/store"\ngraphroot = "${storage.root}"\n`,
  );
}

/** Starts Docker on a Debian 13 host, and copies these images from podman. Docker sets the FORWARD policy to DROP. */
export async function startDocker(host: Host, images: readonly string[] = []): Promise<void> {
  await host.must("systemctl start docker");
  for (const image of images) await host.must(["sh", "-c", 'podman save "$0" | docker load', image]);
}

/** What docs/guide/compat/containers.md says, and podman told to use it. */
export async function preparePodman(cluster: Cluster, host: Host): Promise<void> {
  await cluster.agent(host, "net", "cni", "install", "/usr/lib/cni");
  host.write("/etc/cni/net.d/10-argosy.conflist", await cluster.agent(host, "net", "cni", "config"));
  await installImage(host, cniSettings);
}
