/** Builds what the guest boots from: Debian's kernel, cached in dist/kernel, and an initramfs. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../build/platform.ts";

export const cacheDir = `${root}dist/kernel`;
const kernelDir = `${cacheDir}/linux`;
export const kernelPath = `${kernelDir}/vmlinux`;

const xzMagic = Buffer.from("fd377a585a00", "hex");

function shell(script: string, cwd: string, env: Record<string, string> = {}): string {
  return execFileSync("sh", ["-ec", script], { cwd, env: { ...process.env, ...env }, encoding: "utf8" });
}

/** Downloads and unpacks the kernel package unless it is cached. The package is not installed. */
export function fetchKernel(): void {
  if (existsSync(kernelPath)) return;
  const dependencies = shell("apt-cache depends linux-image-amd64 || true", root);
  const version = /Depends: linux-image-(\S+)/.exec(dependencies)?.[1];
  if (version === undefined) throw new Error("apt does not know linux-image-amd64; run apt-get update");
  console.log(`Downloading linux-image-${version} into ${kernelDir}`);
  const work = mkdtempSync(`${cacheDir}/download-`);
  try {
    shell(
      `apt-get -qq -o APT::Sandbox::User=root download linux-image-$version
      dpkg-deb -x ./*.deb .
      rm ./*.deb
      test -e lib || ln -s usr/lib lib
      depmod -b . $version`,
      work,
      { version },
    );
    // An emulated CPU needs many seconds to decompress the kernel, so QEMU gets the ELF file inside it.
    const image = readFileSync(`${work}/boot/vmlinuz-${version}`);
    writeFileSync(`${work}/vmlinux.xz`, image.subarray(image.indexOf(xzMagic)));
    shell("xz -dc --single-stream vmlinux.xz >vmlinux; rm vmlinux.xz", work);
    rmSync(kernelDir, { recursive: true, force: true });
    renameSync(work, kernelDir);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Writes an initramfs into `dir` that runs the shell script `job`, and returns its path. */
export function buildInitramfs(dir: string, job: string): string {
  const tree = join(dir, "initramfs");
  mkdirSync(tree);
  writeFileSync(join(tree, "job"), job);
  writeFileSync(join(tree, "checkout"), root);
  shell(
    `mkdir bin modules
    cp /bin/busybox bin/
    install "$init" init
    modprobe -d "$kernel" -S "$(ls "$kernel/lib/modules")" --show-depends -a virtio_pci 9pnet_virtio 9p overlay |
      sed -n 's/^insmod //p' | while read -r module; do
        cp "$module" modules/
        basename "$module" >>modules/order
      done
    find . | /bin/busybox cpio -o -H newc >../initramfs.cpio 2>/dev/null`,
    tree,
    { init: join(import.meta.dirname, "init.sh"), kernel: kernelDir },
  );
  return `${tree}.cpio`;
}
