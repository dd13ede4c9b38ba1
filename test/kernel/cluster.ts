/** A secured cluster of one server and two workers, and the checks that every backend must pass. */
import type { Test } from "tap";
import { type Host, Lab, type LabOptions } from "../lab/hosts.ts";
import { Overlay, type Subnet } from "../lab/overlay.ts";
import { installImage } from "../lab/podman.ts";
import { eventually, run } from "../lab/secured-hosts.ts";
import { onSwitch } from "./wire.ts";

export const network = "10.5.0.0/16";

const web = `[Container]
Image=localhost/box
Exec=sh -c "cat /proc/sys/kernel/hostname >/index.html && exec httpd -f -p 8080 -h /"
StopTimeout=1

[X-Deploy]
Replicas=1
Publish=80:8080
Health=http 8080 /
HealthyFor=0
Deadline=10m
`;

export class Cluster {
  readonly hosts: readonly Host[];
  readonly overlay: Overlay;
  /** One network namespace on each host, attached by the CNI plugin. */
  pods: readonly Subnet[] = [];
  readonly #t: Test;
  #isReady = true;

  private constructor(t: Test, lab: Lab) {
    this.#t = t;
    this.hosts = lab.hosts;
    this.overlay = new Overlay(lab);
  }

  /** Boots the hosts. They are powered off when `t` ends. */
  static async boot(t: Test, options: LabOptions = {}): Promise<Cluster> {
    const lab = await Lab.up(3, options);
    t.teardown(() => lab.down());
    // No resolver listens there, so queries for other names fail at once.
    for (const host of lab.hosts)
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
    return new Cluster(t, lab);
  }

  /** Runs a subtest, and prints the agents' logs if it fails. */
  async step(name: string, body: (t: Test) => Promise<void>): Promise<boolean> {
    const failedBefore = this.#t.counts.fail;
    await this.#t.test(name, { skip: !this.#isReady && "the setup failed" }, body);
    if (this.#t.counts.fail === failedBefore) return true;
    for (const host of this.hosts)
      this.#t.comment(`${host.name}:\n${(await host.exec("journalctl -u argosy -o cat -n 25")).stdout}`);
    return false;
  }

  /** A step that all later ones need. */
  async setup(name: string, body: (t: Test) => Promise<void>): Promise<void> {
    if (!(await this.step(name, body))) this.#isReady = false;
  }

  /** Runs `agent` on the server. */
  agent(words: string, input = ""): Promise<string> {
    return run(this.hosts[0], `agent ${words}`, input);
  }

  async init(flags: string): Promise<void> {
    await this.agent(`init --timeout 5m ${flags}`);
  }

  async joinWorkers(): Promise<void> {
    const token = await this.agent("token create --role worker");
    await Promise.all(this.hosts.slice(1).map((host) => run(host, "agent join --timeout 5m -", token)));
  }

  async attachPods(mtu: number): Promise<void> {
    await this.overlay.subnets({ mtu });
    this.pods = await this.overlay.attach();
    await this.overlay.meet();
  }

  async checkPacketSizes(t: Test, mtu: number): Promise<void> {
    for (const [from, to] of this.overlay.pairs()) {
      const pair = `${from.host.name} to ${to.host.name}`;
      t.equal(await this.overlay.carries(from, to, mtu), "arrives", `${pair}: ${mtu} bytes arrive`);
      t.equal(
        await this.overlay.carries(from, to, mtu + 1),
        `longer than ${mtu}`,
        `${pair}: one more does not`,
      );
    }
  }

  /** Deploys one podman container on h2, so that requests from h1 and h3 must cross the overlay. */
  async checkService(t: Test): Promise<void> {
    const [h1, h2, h3] = this.hosts;
    await installImage(h2);
    h1.write("/root/web.container", `${web}[X-Fleet]\nMachineID=${h2.machineId}\n`);
    await this.agent("deploy web.container");
    const { address, replicas } = JSON.parse(await this.agent("service status web -o json"));
    const page = await run(h2, "podman exec --latest cat /index.html");
    const curl = "curl --silent --fail --noproxy '*' --max-time 20";
    const fetches = async (what: string, request: () => Promise<{ code: number; stdout: string }>) => {
      const { stdout } = await eventually(what, async () => {
        const outcome = await request();
        return outcome.code === 0 && outcome;
      });
      t.equal(stdout.trim(), page, what);
    };
    for (const { host, env } of this.pods.filter((pod) => pod.host === h1 || pod.host === h3)) {
      host.write("/etc/netns/pod/resolv.conf", `nameserver ${env.FLANNEL_SUBNET.split("/")[0]}\n`);
      for (const target of [replicas[0].address, address, "web.argosy.internal"])
        await fetches(`${host.name} reaches ${target}`, () =>
          host.exec(`ip netns exec pod ${curl} http://${target}:8080/`),
        );
    }
    for (const { name, ip } of this.hosts)
      await fetches(`port 80 of ${name} responds outside the cluster`, () =>
        onSwitch(`${curl} http://${ip}/`),
      );
  }

  /** Runs `damage` on h2, and waits until `view` prints what it did before and all pods reach each other. */
  async checkRepair(t: Test, view: string, damage: string): Promise<void> {
    const host = this.hosts[1];
    const before = await run(host, view);
    const signal = (name: string) => run(host, `systemctl kill --kill-whom=main --signal=${name} argosy`);
    // The paused agent cannot repair the damage before it has been observed.
    await signal("STOP");
    try {
      await run(host, damage);
      t.not((await host.exec(view)).stdout.trim(), before, `damaged: ${damage}`);
    } finally {
      await signal("CONT");
    }
    await eventually(`repair of: ${damage}`, async () => (await host.exec(view)).stdout.trim() === before);
    await this.overlay.meet();
    t.pass("repaired, and traffic flows");
  }
}
