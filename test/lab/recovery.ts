/**
 * Runs the commands of docs/guide/disaster-recovery.md on a cluster created by `agent init`. Each procedure continues on the cluster
 * of the previous one, and ends with a check of its hosts, keys, services, secret and volume.
 */
import assert from "node:assert/strict";
import { readDrills, type Step } from "../support/drill/page.ts";
import { until } from "../support/until.ts";
import type { Host, Lab } from "./hosts.ts";
import { attempt, call, dataDir, run } from "./secured-hosts.ts";

export const drills = readDrills(new URL("../../docs/guide/disaster-recovery.md", import.meta.url));

const volumeFile = "/var/lib/argosy-volumes/db/data/rows";
const serviceFile = (command: string, deploy: string) =>
  `[Service]\nExecStart=${command}\n[X-Deploy]\nHealthyFor=200ms\nDrainFor=0\n${deploy}\n`;
const files = {
  // Serves its secret on every host. A host that has just joined can only have it from the recovered store.
  "web.service": serviceFile(
    `/bin/sh -c "exec busybox httpd -f -p 8080 -h $CREDENTIALS_DIRECTORY"`,
    "Replicas=all\nParallelism=4\nSecret=db-password\nHealth=tcp 8080\nPublish=80:8080 local",
  ),
  "pool.service": serviceFile("/bin/sleep infinity", "Replicas=3"),
  "db.service": serviceFile("/bin/sleep infinity", "Volume=data:/srv"),
  "password.txt": "correct horse",
};

export class Recovery {
  readonly #lab: Lab;
  /** Files that the operator has moved off the cluster, in base64. */
  readonly #kept = new Map<string, string>();
  /** The keys that the store must hold, and those of each snapshot file. */
  #keys: readonly string[] = [];
  readonly #snapshots = new Map<string, readonly string[]>();
  #volume = "first rows";
  #token = "";
  #output = "";

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** The output of the last command. */
  get output(): string {
    return this.#output;
  }

  /** Adds services, a secret and a volume on h1 to the cluster that the page starts with. */
  async deploy(): Promise<void> {
    for (const [name, text] of Object.entries({ ...files, "data/rows": this.#volume }))
      this.#host("h1").write(`/root/${name}`, text);
    await this.#type("h1", "agent volume import db/data data --to h1");
    await this.#type("h1", "agent secret create db-password --file password.txt");
    await this.#type("h1", "agent deploy db.service web.service pool.service");
    await this.#checkKeys(this.#host("h1"));
  }

  /** Runs a section of the guide. */
  async follow(title: string): Promise<void> {
    for (const step of drills.find((drill) => drill.title === title)!.steps) await this.#take(step);
  }

  async #take(step: Step): Promise<void> {
    if (step.type === "directive") return this.#perform(step.words);
    if (step.type === "commands") for (const line of step.lines) await this.#type(step.host, line);
    else assert.ok(this.#output.includes(step.text), `"${step.text}" is not in: ${this.#output}`);
  }

  /** Runs the command once: the page mentions no retries. */
  async #type(name: string, line: string): Promise<void> {
    this.#output = await run(this.#host(name), line.replace("TOKEN", this.#token));
    if (line.startsWith("agent token create")) this.#token = this.#output;
    const saved = /snapshot save (\S+)/.exec(line)?.[1];
    if (saved) this.#snapshots.set(saved, this.#keys);
    const restored = /--from-snapshot (\S+)/.exec(line)?.[1];
    if (restored) this.#keys = this.#snapshots.get(restored);
  }

  async #perform([verb, ...words]: readonly string[]): Promise<void> {
    const hosts = words.filter((word) => /^h\d$/.test(word)).map((name) => this.#host(name));
    const [host] = hosts;
    switch (verb) {
      case "keep":
        for (const file of words.slice(1)) this.#kept.set(file, await run(host, `base64 ${file}`));
        return;
      case "fetch":
        for (const file of words.slice(1)) await run(host, `base64 -d >${file}`, this.#kept.get(file));
        return;
      case "lose":
        await Promise.all(hosts.map(loseDisk));
        return;
      case "kill":
        return host.cutPower();
      case "boot":
        await Promise.all(hosts.map((each) => each.boot()));
        return;
      case "restart":
        await run(host, "systemctl restart argosy");
        return logged(host, "agent started");
      case "damage":
        await run(
          host,
          `systemctl stop argosy
          printf 'damaged sixteen.' | dd of=$(ls ${dataDir}/member/wal/*.wal | head -1) bs=1 seek=1000 conv=notrunc
          systemctl start --no-block argosy`,
        );
        return logged(host, "is damaged");
      case "new":
        this.#volume = "";
        return;
      case "healthy":
        return this.#checkCluster(hosts, { hasVolume: !words.includes("without") });
      default:
        throw new Error(`unknown directive: ${verb}`);
    }
  }

  /** The first host must be a server. */
  async #checkCluster(hosts: readonly Host[], { hasVolume }: { hasVolume: boolean }): Promise<void> {
    const [server] = hosts;
    const names = (list) => list.map(({ name }) => name).sort();
    await until(`the hosts are ${names(hosts)}, all are up, and the servers vote`, async () => {
      const status = await call(server, "/argosy/v1/status");
      const servers = status.hosts.filter(({ role }) => role === "server");
      return (
        `${names(status.hosts)}` === `${names(hosts)}` &&
        `${names(status.members)}` === `${names(servers)}` &&
        status.hosts.every(({ state }) => state === "up") &&
        status.members.every(({ isLearner }) => !isLearner)
      );
    });
    await this.#checkKeys(server);

    const healthy = (name: string, count: number) =>
      until(`${name} has ${count} stable replicas on these hosts`, async () => {
        const { replicas } = await call(server, `/argosy/v1/services/${name}`);
        const isFine = ({ health, host }) => health === "stable" && names(hosts).includes(host);
        return replicas.length === count && replicas.every(isFine) && replicas;
      });
    await healthy("pool", 3);
    await healthy("web", hosts.length);
    for (const { name, ip } of hosts) {
      await until(`${name} serves the secret`, async () => {
        const { stdout } = await attempt(server, `curl -s -m 2 --noproxy '*' http://${ip}/db-password`);
        return stdout === files["password.txt"];
      });
    }
    if (!hasVolume) return;
    const [{ host }] = await healthy("db", 1);
    assert.equal((await attempt(this.#host(host), `cat ${volumeFile}`)).stdout, this.#volume);
  }

  /** Compares the stored keys with the expected ones, then writes one more. */
  async #checkKeys(server: Host): Promise<void> {
    const range = { key: btoa("/recovery/"), range_end: btoa("/recovery0") };
    const { kvs = [] } = await call(server, "/v3/kv/range", range);
    assert.deepEqual(
      kvs.map(({ key }) => atob(key)),
      this.#keys,
    );
    const key = `/recovery/${Date.now()}`;
    await call(server, "/v3/kv/put", { key: btoa(key) });
    this.#keys = [...this.#keys, key];
  }

  #host(name: string): Host {
    return this.#lab.host(Number(name.slice(1)));
  }
}

/** Powers the host off. It boots again as if it had been reinstalled. */
async function loseDisk(host: Host): Promise<void> {
  await host.exec("systemctl kill --signal=STOP argosy");
  await run(host, `rm -rf ${dataDir} /var/lib/argosy-volumes /etc/systemd/system/argosy.service`);
  await host.drive.flush();
  await host.cutPower();
}

async function logged(host: Host, text: string): Promise<void> {
  const invocation = "_SYSTEMD_INVOCATION_ID=$(systemctl show --value --property=InvocationID argosy)";
  await until(`${host.name} logs "${text}"`, async () =>
    (await attempt(host, `journalctl -o cat ${invocation}`)).stdout.includes(text),
  );
}
