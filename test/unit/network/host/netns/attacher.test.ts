/** The address files of replicas, in a mount namespace with its own /var/lib/cni. */
import process from "node:process";
import { test } from "tap";
import { must } from "../../../../lab/command.ts";
import { whyNoHost } from "./cni-host.ts";

const network = new URL("../../../../../src/network", import.meta.url);
const detach = `
import { OverlayAttacher } from "${network}/shell/cni/attacher.ts";
import { CniPlugin } from "${network}/shell/cni/plugin.ts";
const jobs = { run: async (job) => console.log(job.addressDirectory) };
const plugin = new CniPlugin({}, { jobs, nat: { remove: async () => [] } });
await new OverlayAttacher({}, { plugin }).detach("db", "/gone");`;

test("after a boot with a full disk, a detach finds the address files", { skip: whyNoHost() }, async (t) => {
  const script = `mount -t tmpfs -o nr_inodes=2,X-mount.mkdir full /var/lib/cni; mkdir /var/lib/cni/argosy-replicas
    if mkdir /var/lib/cni/networks; then exit 1; fi; "$0" -e "$1"`;
  const output = await must(["unshare", "--mount", "sh", "-ec", script, process.execPath, detach]);
  t.equal(output, "/var/lib/cni/argosy-replicas\n");
});
