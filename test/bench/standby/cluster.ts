/** Three servers, and a client outside the cluster. */
import { Lab } from "../../lab/hosts.ts";
import type { ImageName } from "../../lab/image-recipes.ts";
import { installImages } from "../../lab/images.ts";
import { run } from "../../lab/secured-hosts.ts";

export async function formCluster(images: readonly ImageName[], drives: number[] = []) {
  const lab = await Lab.up(4, { drives });
  const [h1, h2, h3, client] = lab.hosts;
  const servers = [h1, h2, h3];
  await installImages(servers, images);
  for (const host of servers) {
    await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
    host.write(
      "/etc/containers/registries.conf.d/lab.conf",
      '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
    );
    await host.must("sync --file-system /mnt/disk");
  }
  await run(h1, "agent init");
  for (const host of [h2, h3])
    await run(host, `agent join ${await run(h1, "agent token create --role server")}`);
  return { lab, servers, client };
}
