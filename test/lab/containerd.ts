/** Debian's containerd on a host of the lab, called through CRI as the kubelet calls it. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Host, until } from "./hosts.ts";

/** Why containerd cannot run here, or undefined. */
export function containerdSkipReason(): string | undefined {
  const programs = ["/usr/bin/containerd", "/usr/sbin/runc", "/bin/busybox", "/usr/bin/curl"];
  const missing = programs.find((path) => !existsSync(path));
  return missing && `needs ${missing} (packages containerd, runc, busybox-static, curl)`;
}

const settings = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/hello:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
containerd.snapshotter = "native"
cni.bin_dir = "/opt/cni/bin"
cni.conf_dir = "/etc/cni/containerd"
`;

/** The sandbox's own process answers on port 80, so a pod needs no further container. */
const image = `set -e
mkdir -p /tmp/hello/root/bin && cd /tmp/hello
cp /bin/busybox root/bin
for name in sh nc; do ln -s busybox root/bin/$name; done
tar -C root -cf layer.tar .
cat >config.json <<END
{"os":"linux","architecture":"$(dpkg --print-architecture)",
 "config":{"Entrypoint":["/bin/sh","-c","while echo hello | /bin/nc -l -p 80; do :; done"]},
 "rootfs":{"type":"layers","diff_ids":["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}}
END
echo '[{"Config":"config.json","RepoTags":["localhost/hello:1"],"Layers":["layer.tar"]}]' >manifest.json
tar -c manifest.json config.json layer.tar | ctr -n k8s.io images import --snapshotter native -`;

/** Starts containerd with this CNI configuration list. */
export async function startContainerd(host: Host, network: string): Promise<void> {
  host.write("/etc/containerd/config.toml", settings);
  host.write("/etc/cni/containerd/10-argosy.conflist", network);
  await host.must("systemd-run --unit=cri --service-type=notify /usr/bin/containerd");
  await host.must(image);
  await until("CRI knows the image", async () => {
    const images = await call(host, "ImageService/ListImages", Buffer.alloc(0)).catch(() => "");
    return images.includes("localhost/hello:1");
  });
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(value >> 7)];
}

/** One protobuf field. */
function field(number: number, ...parts: [number] | (string | Buffer)[]): Buffer {
  if (typeof parts[0] === "number") return Buffer.from([number << 3, ...varint(parts[0])]);
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part as string)));
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(bytes.length)]), bytes]);
}

/** Headers, message and trailers of the response, as text. Throws unless the call succeeded. */
async function call(host: Host, method: string, message: Buffer): Promise<string> {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  writeFileSync(join(host.root, "root", "cri-request"), Buffer.concat([prefix, message]));
  const response = await host.must(
    "curl -sSi --noproxy '*' --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock " +
      `-H content-type:application/grpc --data-binary @/root/cri-request http://localhost/runtime.v1.${method}`,
  );
  if (!/grpc-status: 0\b/.test(response)) throw new Error(`${method}: ${response}`);
  return response;
}

/** Starts a pod whose port 80 is published. Resolves to its ID. Field numbers are those of k8s.io/cri-api. */
export async function runPod(host: Host, hostPort: number): Promise<string> {
  const metadata = field(1, field(1, "hello"), field(2, "uid"), field(3, "default"));
  const ports = field(5, field(2, 80), field(3, hostPort));
  const response = await call(
    host,
    "RuntimeService/RunPodSandbox",
    field(1, metadata, field(2, "hello"), ports),
  );
  return /[0-9a-f]{64}/.exec(response)![0];
}

export async function stopPod(host: Host, id: string): Promise<void> {
  await call(host, "RuntimeService/StopPodSandbox", field(1, id));
}
