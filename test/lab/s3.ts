/** A real S3-compatible server on a lab host: SeaweedFS. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, join } from "node:path";
import process from "node:process";
import { cheapKeyFile } from "../support/restic-key.ts";
import { type Host, until } from "./hosts.ts";

/** Where .ci/run installs it. */
const prefix = join(homedir(), ".cache", "argosy-test", "seaweedfs");
const weed = [join(prefix, "bin"), ...(process.env.PATH ?? "").split(delimiter)]
  .map((directory) => join(directory, "weed"))
  .find((path) => existsSync(path));

const attemptsMax = 4;

export interface S3Server {
  readonly url: string;
  readonly accessKey: string;
  readonly secretKey: string;
}

export function s3SkipReason(): string | undefined {
  return weed ? undefined : `needs SeaweedFS: micromamba create -y -p ${prefix} -c conda-forge seaweedfs`;
}

/** Runs until the host is switched off. It has no buckets at first, and rejects requests without the keys. */
export async function startS3(host: Host): Promise<S3Server> {
  const server = { url: `http://${host.ip}:8333`, accessKey: "lab-access-key", secretKey: "lab-secret-key" };
  const { accessKey, secretKey } = server;
  const identities = [{ name: "lab", credentials: [{ accessKey, secretKey }], actions: ["Admin"] }];
  host.write("/etc/s3-identities.json", JSON.stringify({ identities }));
  host.provide(weed!);
  for (let attempt = 1; ; attempt++) {
    const unit = `s3-${attempt}`;
    await host.must(
      `rm -rf /var/lib/s3; mkdir /var/lib/s3
      systemd-run --unit=${unit} --property=KillSignal=SIGKILL ${weed} server -dir=/var/lib/s3 -ip=${host.ip} -master.peers=none \
        -master.telemetry=false -master.volumeSizeLimitMB=256 -volume.max=64 -s3 -s3.config=/etc/s3-identities.json`,
    );
    await until("the S3 server responds", async () => {
      return (
        (await host.exec(`curl --silent --fail --max-time 2 --noproxy '*' ${server.url}/healthz`)).code === 0
      );
    });
    if (attempt === attemptsMax || !isSpinning(await host.must(`journalctl -o cat -u ${unit}`)))
      return server;
    await host.must(`systemctl stop ${unit}`);
  }
}

/**
 * If a component reconnects to the master before its old connection is removed, SeaweedFS still works, but keeps a CPU busy until it
 * exits. https://github.com/seaweedfs/seaweedfs/issues/10892
 */
function isSpinning(log: string): boolean {
  const connected = new Set<string>();
  for (const [, sign, client] of log.matchAll(/([+-]) client (\S+)/g)) {
    if (sign === "-") connected.delete(client!);
    else if (connected.has(client!)) return true;
    else connected.add(client!);
  }
  return false;
}

/** `useCheapKeys` of restic-key.ts for the repository in `bucket`, on the host of `startS3`. SeaweedFS's filer needs no signatures. */
export async function useCheapKeysInBucket(host: Host, bucket: string, password: string): Promise<void> {
  const keys = `http://${host.ip}:8888/buckets/${bucket}/keys`;
  const curl = (words: string, input = "") => host.must(`curl -sSf --noproxy '*' ${words}`, { input });
  const { Entries } = JSON.parse(await curl(`-H 'Accept: application/json' ${keys}/`));
  for (const { FullPath } of Entries) {
    const url = `${keys}/${basename(FullPath)}`;
    const { name, text } = cheapKeyFile(await curl(url), password);
    await curl(`-X PUT -H 'Content-Type: application/octet-stream' --data-binary @- ${keys}/${name}`, text);
    await curl(`-X DELETE ${url}`);
  }
}
