/** A lab host that stands in for Docker Hub, Let's Encrypt and the site's visitors. */
import { type Host, until } from "../../lab/hosts.ts";
import { recipes } from "../../lab/image-recipes.ts";
import { installImages } from "../../lab/images.ts";
import { pebbleEnvironment, writePebbleFiles } from "../../support/pebble.ts";

const images = ["nginx", "haproxy", "restic"] as const;
const siteRootPath = "/root/site-root.pem";

const registrySettings = `version: 0.1
log: { level: error }
storage: { filesystem: { rootdirectory: /root/registry } }
http: { addr: ":5000" }
`;

/** Serves the images, and returns a script that makes another host look for Docker Hub's images here. */
export async function startRegistry(host: Host): Promise<string> {
  const address = `${host.ip}:5000`;
  host.write("/root/registry.yml", registrySettings);
  await host.must("systemd-run docker-registry serve /root/registry.yml");
  await installImages([host], images);
  await until("the registry listens", async () => (await host.must("ss -Hltn sport 5000")) !== "");
  for (const { tag } of images.map((name) => recipes[name]))
    await host.must(`podman push --quiet --tls-verify=false ${tag} ${tag.replace("docker.io", address)}`);
  return `mkdir -p /etc/containers/registries.conf.d
    printf '[[registry]]\\nprefix="docker.io"\\nlocation="${address}"\\ninsecure=true\\n' >/etc/containers/registries.conf.d/lab.conf`;
}

/** `roots` verifies the ACME directory, and `siteRoot` the certificates that it issues. */
export async function startPebble(host: Host) {
  const { roots, directoryUrl, rootUrl } = writePebbleFiles(`${host.root}/root`, { host: host.ip });
  host.write("/root/pebble.json", host.read("/root/pebble.json").replaceAll(host.root, ""));
  const variables = Object.entries(pebbleEnvironment).map(([name, value]) => `--setenv=${name}=${value}`);
  await host.must(["systemd-run", "--unit=pebble", ...variables, "pebble", "-config", "/root/pebble.json"]);
  const fetchRoot = `curl -sf --cacert /root/pebble-roots.pem -o ${siteRootPath} ${rootUrl}`;
  await until("Pebble is up", async () => (await host.exec(fetchRoot)).code === 0);
  return { roots, directoryUrl, siteRoot: host.read(siteRootPath) };
}

/** Sends `count` requests for `name` to the guest, on one connection. Returns their bodies, or curl's errors. */
export async function visit(client: Host, name: string, count = 1): Promise<string[]> {
  const { stdout } = await client.exec(
    `curl --silent --fail --max-time 300 --rate 2/s --cacert ${siteRootPath} \
      --write-out '%{errormsg}|' 'https://${name}/?[1-${count}]'`,
  );
  const results = stdout.split("|");
  return Array.from({ length: count }, (_, index) => results[index]?.trim() ?? "not sent");
}

/** Sends requests until `action` has ended, and returns the results. */
export async function visitDuring(
  client: Host,
  name: string,
  action: () => Promise<unknown>,
): Promise<string[]> {
  const results = [];
  let isDone = false;
  const visitor = async () => {
    while (!isDone) results.push(...(await visit(client, name, 10)));
  };
  const visitors = [visitor(), visitor()];
  try {
    await action();
  } finally {
    isDone = true;
    await Promise.all(visitors);
  }
  return results;
}
