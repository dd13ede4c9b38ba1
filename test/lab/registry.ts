/** Debian's docker-registry on a lab host, with TLS and a password, and tiny images for it. */
import { existsSync } from "node:fs";
import { type Host, until } from "./hosts.ts";
import { run } from "./secured-hosts.ts";

export const registryName = "registry.example.com";
export const password = "Tr0ub4dor-registry";
/** The user `ci`, with bcrypt at its lowest cost, because the registry checks it at every request. */
const htpasswd = "ci:$2b$04$/fSm/MUNXhfrvBvswsxowueQUAMiws8QLxizNRcqZB0jFOACVx9u.\n";
/** The base image of the guide. It is made of this machine's busybox. */
export const busybox = "docker.io/library/busybox:stable";

const settings = `version: 0.1
log: { level: error }
storage: { filesystem: { rootdirectory: /root/registry/data } }
auth: { htpasswd: { realm: lab, path: /root/registry/htpasswd } }
http:
  addr: ":443"
  tls: { certificate: /root/registry/cert.pem, key: /root/registry/key.pem }
`;

export function registrySkipReason(): string | undefined {
  return existsSync("/usr/bin/docker-registry") ? undefined : "needs the package docker-registry";
}

export class Registry {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  async install(): Promise<void> {
    const host = this.#host;
    host.write("/root/registry/config.yml", settings);
    host.write("/root/registry/htpasswd", htpasswd);
    host.write(
      "/etc/systemd/system/registry.service",
      "[Service]\nExecStart=docker-registry serve /root/registry/config.yml\nStandardOutput=append:/root/registry/access.log\n",
    );
    await run(
      host,
      `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${registryName} \\
        -addext subjectAltName=DNS:${registryName} -keyout registry/key.pem -out registry/cert.pem
      mkdir -p box/bin; cp /bin/busybox box/bin; for name in sh httpd; do ln -s busybox box/bin/$name; done
      tar -C box -c . | podman import --change "ENV PATH=/bin" - ${busybox}`,
    );
    this.introduceTo(host);
    await this.start();
    await run(host, `podman login --username ci --password-stdin ${registryName}`, password);
  }

  /** Gives a host the registry's address and CA. */
  introduceTo(host: Host): void {
    host.write("/etc/hosts", `${host.read("/etc/hosts")}${this.#host.ip} ${registryName}\n`);
    host.write(`/etc/containers/certs.d/${registryName}/ca.crt`, this.#host.read("/root/registry/cert.pem"));
  }

  async start(): Promise<void> {
    await this.#host.must("systemctl start registry");
    await until("the registry listens", async () => (await this.#host.must("ss -Hltn sport 443")) !== "");
  }

  async stop(): Promise<void> {
    await this.#host.must("systemctl stop registry");
  }

  /** Builds a web server that responds with `text`. All such images share their first layer. */
  async build(image: string, text: string, { flags = "", command = "httpd -f -p 8080 -h /www" } = {}) {
    this.#host.write("/root/site/index.html", text);
    this.#host.write(
      "/root/site/Dockerfile",
      `FROM ${busybox}\nCOPY index.html /www/\nCMD ${JSON.stringify(command.split(" "))}\n`,
    );
    await run(this.#host, `podman build --quiet --pull-never --layers=false ${flags} --tag ${image} site`);
  }

  /** Builds and pushes an image, and returns its digest. */
  async publish(image: string, text: string, options: { command?: string } = {}): Promise<string> {
    await this.build(image, text, options);
    return this.push(`push ${image}`);
  }

  /** Pushes an image for s390x alone. With `others`, it pushes an index of that and these local images. */
  async publishForeign(image: string, others: readonly string[] = []): Promise<string> {
    await run(this.#host, "tar -C site -c index.html | podman import --arch s390x --os linux - foreign");
    if (others.length === 0) return this.push(`push foreign ${image}`);
    const entries = ["localhost/foreign", ...others].map((name) => `containers-storage:${name}`);
    await run(this.#host, `podman manifest create index ${entries.join(" ")}`);
    return this.push(`manifest push --all --rm index docker://${image}`);
  }

  async push(words: string): Promise<string> {
    return run(this.#host, `podman ${words} --quiet --digestfile digest >&2; cat digest`);
  }

  /** The requests of agents that the registry has logged, such as `GET /v2/app/blobs/DIGEST 200`. */
  requests(): string[] {
    const log = this.#host.read("/root/registry/access.log");
    return [...log.matchAll(/"(\w+ \S+) HTTP\S+" (\d+) .*"argosy\/\S+"$/gm)].map(
      ([, request, status]) => `${request} ${status}`,
    );
  }
}
