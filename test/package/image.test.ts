/** The Dockerfile's final stage, built and run with podman on a lab host. dist/agent stands in for the first stage's build. */
import { readFileSync } from "node:fs";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { Lab, skipReason } from "../lab/hosts.ts";
import { podmanSkipReason } from "../lab/podman.ts";
import { notBuilt } from "../support/built-agent.ts";
import { until } from "../support/until.ts";

tap.setTimeout(1_200_000);
const skip = notBuilt || ((await skipReason()) ?? podmanSkipReason() ?? false);

const settings = `[containers]
cgroups = "disabled"
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
runtime = "crun"
events_logger = "none"
`;

test("the image's default command publishes no open store", { skip }, async (t) => {
  const lab = await Lab.up(1);
  t.teardown(() => lab.down());
  const host = lab.host(1);
  host.write("/etc/containers/containers.conf", settings);
  host.write(
    "/etc/containers/storage.conf",
    '[storage]\ndriver = "overlay"\nrunroot = "/run/store"\ngraphroot = "/tmp/store"\n',
  );
  const dockerfile = readFileSync(`${root}Dockerfile`, "utf8");
  host.write("/tmp/context/Dockerfile", dockerfile.slice(dockerfile.indexOf("FROM scratch")));
  await host.must(`sh ${root}build/image-root.sh /tmp/build/image`);
  for (const name of ["argosy", "libc6", "libstdc++6", "nftables"])
    t.match(host.read(`/tmp/build/image/usr/share/doc/${name}/copyright`), /licen[cs]e/i);
  await host.must(
    "podman build --layers=false --network host --build-context build=/tmp/build -t argosy /tmp/context",
  );

  const shared = "--net host -v /etc/machine-id:/etc/machine-id:ro";
  const start = async (name) => {
    await host.must(`podman run -d --name ${name} ${shared} -v ${name}:/data argosy`);
    await until(`${name} serves`, async () => {
      const get = await host.exec(`podman exec ${name} agent get greeting`);
      if (/state improper/.test(get.stderr)) throw new Error(await host.must(`podman logs ${name} 2>&1`));
      return get.code === 0;
    });
    await host.must(`podman exec ${name} agent put greeting hello`);
  };

  await start("plain");
  t.match(await host.must("podman exec plain agent get greeting"), "hello");
  const status = await until("the status has no problem", () =>
    host.must("podman exec plain agent status --check-all").catch(() => null),
  );
  t.match(status, /^units are off .*--units off\nthe overlay network is off .*CAP_NET_ADMIN/m);
  const listeners = (await host.must("ss -Hltn | awk '{ print $4 }'")).trim().split("\n");
  t.ok(listeners.includes("127.0.0.1:2379"));
  t.strictSame(
    listeners.filter((address) => !/^(127\.|\[::1\])/.test(address)),
    [],
    "only loopback",
  );
  await host.must("podman rm -f plain");

  const init = `init --no-service --data-dir /data --advertise ${host.ip} --network off`;
  await host.must(`podman run --rm ${shared} -v secured:/data argosy ${init}`);
  await start("secured");
  await until("a secured cluster without an overlay has no problem", async () => {
    return (await host.exec("podman exec secured agent status --check-all")).code === 0;
  });
  const curl = (path, flags = "") =>
    host.must(
      `curl -sk --noproxy '*' -o /dev/null -w '%{http_code}' ${flags} https://${host.ip}:2379${path}`,
    );
  t.equal(await curl("/health"), "200", "a prepared volume is served on the host's address");
  t.match(await curl("/v3/kv/range", `-d '{"key":"YQ=="}'`), /^40[13]$/, "anonymous clients are rejected");
});
